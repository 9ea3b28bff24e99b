using RaftCluster.Node.Api;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Devices;

/// <summary><c>DELETE /v1/devices/{device}</c>: removes the record of a device's last upload.</summary>
internal static class ForgetDevice
{
    public const string Root = "/v1/devices/";

    public static ValueTask RespondAsync(Call call)
    {
        var key = PercentEncoding.DecodeName(call.Target.Path.AsSpan(Root.Length)).ToLowerInvariant();
        var problem = DeviceRemoval.Check(key) ?? call.Query.RejectUnknown() ?? PostUpload.RejectHeaders(call.Options);
        return problem is null
            ? WritePath.RunAsync(call, new DeviceRemoval(key), body: default)
            : call.RejectAsync(problem);
    }
}
