using RaftCluster.Node.Api;
using RaftCluster.Node.Rpc;
using RaftCluster.Node.Security;

namespace RaftCluster.Node.Http;

/// <summary>Another protocol on the port of the HTTP API. It is offered the requests that no route takes.</summary>
internal interface IOtherProtocol
{
    /// <summary>Whether a request is of this protocol.</summary>
    bool Takes(HttpRequest request, string path);

    /// <summary>Answers a request that it takes.</summary>
    ValueTask AnswerAsync(Call call, string path);

    /// <summary>Tells a refusal in its own way, if the client would not understand that of the HTTP API.</summary>
    /// <returns>Whether it did.</returns>
    bool TryRefuse(HttpContext http, Problem problem);

    /// <summary>By what its client says who it is.</summary>
    Credentials CredentialsOf(HttpRequest request, NodeSecurity security);

    /// <summary>Records a finished call in the protocol's own metrics, instead of those of HTTP.</summary>
    void RecordCall(RpcMethod method, StatusCode code, TimeSpan took, string? traceParent);
}
