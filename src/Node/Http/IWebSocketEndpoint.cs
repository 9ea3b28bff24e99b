using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http;

/// <summary>
/// Routes that are WebSockets. A browser hides the status of a failed handshake from the page, so even a request that
/// is rejected before routing must be recognized, and gets its error as a close code.
/// </summary>
internal interface IWebSocketEndpoint
{
    /// <summary>Whether a request is a handshake for one of these routes. It runs for every request.</summary>
    bool Recognize(Call call);

    /// <summary>Accepts the handshake, and closes the socket with the problem's close code.</summary>
    ValueTask RejectAsync(Call call, Problem problem);
}
