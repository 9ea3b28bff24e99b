using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Http;

/// <summary>Another protocol on the port of the HTTP API. It is offered the requests that match no route.</summary>
internal interface IOtherProtocol
{
    bool Accepts(HttpRequest request, string path);

    ValueTask RespondAsync(Call call, string path);

    /// <summary>
    /// Sends an error in this protocol's format, if the client would not understand that of the HTTP API.
    /// </summary>
    /// <returns>Whether it did.</returns>
    bool TryReject(HttpContext http, Problem problem);

    Credentials CredentialsOf(HttpRequest request, NodeSecurity security);

    /// <summary>Records a finished call in the protocol's own metrics, instead of those of HTTP.</summary>
    void RecordCall(RpcMethod method, StatusCode code, TimeSpan took, string? traceParent);
}
