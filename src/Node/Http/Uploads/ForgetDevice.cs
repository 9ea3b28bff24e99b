using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http.Uploads;

/// <summary><c>DELETE /v1/devices/{device}</c>: removes the record of a device's last upload.</summary>
internal static class ForgetDevice
{
    public const string Root = "/v1/devices/";

    /// <summary>Handles the request.</summary>
    public static ValueTask AnswerAsync(Call call)
    {
        var key = call.Target.Path[Root.Length..].ToLowerInvariant();
        var problem = DeviceRemoval.Check(key) ?? call.Query.RefuseRest() ?? PostUpload.RefuseHeaders(call.Options);
        return problem is null
            ? WritePath.RunAsync(call, new DeviceRemoval(key), body: default)
            : call.RefuseAsync(problem);
    }
}
