using System.Text.Json;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Devices;

/// <summary>Counts the outcomes of the writes that devices uploaded while this node led.</summary>
internal sealed class UploadCounts : ICollector
{
    private static readonly RefusalKind[] _kinds = Enum.GetValues<RefusalKind>();

    private readonly long[] _refused = new long[(int)_kinds.Max() + 1];
    private long _applied;
    private long _outOfStep;

    /// <summary>Counts the writes of an upload that was decided. Do not call it for a replay.</summary>
    public void Count(int writes, OperationResult.Uploaded upload)
    {
        if (upload.State == UploadState.OutOfStep)
        {
            Interlocked.Add(ref _outOfStep, writes);
            return;
        }

        Interlocked.Add(ref _applied, writes - upload.Refused.Length);
        foreach (var refusal in upload.Refused)
        {
            Interlocked.Increment(ref _refused[(int)refusal.Kind]);
        }
    }

    /// <inheritdoc/>
    public ValueTask CollectAsync(Sheet sheet, CancellationToken cancellation)
    {
        sheet.Count(DeviceSeries.UploadWrites, Volatile.Read(ref _applied), "applied");
        sheet.Count(DeviceSeries.UploadWrites, Volatile.Read(ref _outOfStep), "out-of-step");
        foreach (var kind in _kinds)
        {
            var code = JsonNamingPolicy.KebabCaseLower.ConvertName(kind.ToString());
            sheet.Count(DeviceSeries.UploadWrites, Volatile.Read(ref _refused[(int)kind]), code);
        }

        return default;
    }
}
