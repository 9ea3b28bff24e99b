using System.Text.Json;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Devices;

/// <summary>Counts the outcomes of the writes that devices uploaded while this node led.</summary>
internal sealed class UploadCounts : ICollector
{
    private static readonly RejectionKind[] _kinds = Enum.GetValues<RejectionKind>();

    private readonly long[] _rejected = new long[(int)_kinds.Max() + 1];
    private long _applied;
    private long _outOfStep;

    /// <summary>
    /// Counts the writes of an upload that was decided. Do not call it for a retry that got the stored result, whose
    /// writes were counted before.
    /// </summary>
    public void Count(int writes, OperationResult.Uploaded upload)
    {
        if (upload.State == UploadState.OutOfStep)
        {
            Interlocked.Add(ref _outOfStep, writes);
            return;
        }

        Interlocked.Add(ref _applied, writes - upload.Rejected.Length);
        foreach (var rejection in upload.Rejected)
        {
            Interlocked.Increment(ref _rejected[(int)rejection.Kind]);
        }
    }

    public ValueTask CollectAsync(MetricsWriter writer, CancellationToken cancellation)
    {
        writer.Count(DeviceSeries.UploadWrites, Volatile.Read(ref _applied), "applied");
        writer.Count(DeviceSeries.UploadWrites, Volatile.Read(ref _outOfStep), "out-of-step");
        foreach (var kind in _kinds)
        {
            var code = JsonNamingPolicy.KebabCaseLower.ConvertName(kind.ToString());
            writer.Count(DeviceSeries.UploadWrites, Volatile.Read(ref _rejected[(int)kind]), code);
        }

        return default;
    }
}
