using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Operations.Metrics;
using static RaftCluster.Node.Http.RouteVerb;

namespace RaftCluster.Node.Features.Devices;

/// <summary>Devices: they upload the writes that they made offline, and each upload is applied once.</summary>
internal sealed class DevicesFeature : IFeature
{
    private static readonly Route _uploads = new("/v1/uploads", Post(PostUpload.RespondAsync, UploadSpec.Post))
    {
        IsRowRequest = true,
        Operation = "upload",
        StaysAtSite = true,
        RightToWrite = Permissions.Write,
        // An upload names its rows in the body, so a token's scopes are checked later, for each row.
        CheckScope = EarlyRejection.NoCheck,
    };

    private static readonly Route _device = new(
        "/v1/devices/{device}",
        Delete(Audited.As("device.forget", ForgetDevice.RespondAsync), UploadSpec.Forget)
    );

    public IReadOnlyList<Route> Routes => [_uploads, _device];

    public IReadOnlyList<SeriesDefinition> Series => DeviceSeries.All;

    public void Register(HttpServices node, ILoggerFactory logging)
    {
        var counts = new UploadCounts();
        node.Add(counts);
        node.Add(new UploadLimit());

        var metrics = node.Diagnosis.Metrics;
        metrics.Add(metrics.Define(Series), counts);
    }

    public Route? FindRoute(Call call)
    {
        var path = call.Target.Path;
        if (path == _uploads.Path)
        {
            return _uploads;
        }

        return path.StartsWith(ForgetDevice.Root, StringComparison.Ordinal) ? _device : null;
    }

    /// <summary>Writes the response to an upload; null for any other result.</summary>
    public Task? TryRespond(Call call, Result result) =>
        result is Uploaded uploaded ? PostUpload.WriteResponseAsync(call, uploaded).AsTask() : null;
}
