using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Access;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Features.Etcd;

/// <summary>
/// Serves etcd's API on the node's HTTP port. Its services are created on the first call, so they do not slow down
/// startup.
/// </summary>
internal sealed class EtcdProtocol(EtcdMeters meters) : IOtherProtocol
{
    private EtcdServer? _server;

    public bool Accepts(HttpRequest request, string path) => EtcdServer.Matches(request, path);

    public ValueTask RespondAsync(Call call, string path) =>
        (_server ??= new EtcdServer(call.Api, call.Api.Get<NodeSession>())).RespondAsync(call, path);

    public Credentials CredentialsOf(HttpRequest request, NodeSecurity security) =>
        EtcdAccess.ReadCredentials(request, security);

    /// <summary>Records a finished call in etcd's metrics, instead of those of HTTP.</summary>
    public void RecordCall(RpcMethod method, StatusCode code, TimeSpan took, string? traceParent) =>
        meters.End(method, code, took, traceParent);

    /// <summary>
    /// Sends an error as a gRPC status, because a gRPC client would not understand that of the HTTP API.
    /// </summary>
    /// <returns>False for a request that is not gRPC; the caller then sends the error itself.</returns>
    public bool TryReject(HttpContext http, Problem problem)
    {
        var isGrpc = GrpcStream.Matches(http.Request);
        if (isGrpc)
        {
            GrpcStream.Reject(http, problem);
        }

        return isGrpc;
    }
}
