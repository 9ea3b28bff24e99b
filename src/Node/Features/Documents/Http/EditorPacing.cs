using RaftCluster.Node.Api;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Documents;

/// <summary>Slows an editor to its caller's limits, on the node that the editor is connected to.</summary>
internal static class EditorPacing
{
    /// <summary>Waits until a received message may be handled, and charges it as a request.</summary>
    /// <param name="call">The socket's request.</param>
    /// <param name="asksForState">Whether it asks for the document, and so is a read.</param>
    /// <param name="isClosed">Whether the socket has been closed, which ends the wait.</param>
    public static async ValueTask AdmitAsync(Call call, bool asksForState, Func<bool> isClosed)
    {
        var bytes = asksForState ? Limit.ReadBytes : Limit.WriteBytes;
        var hasPaused = true;
        while (hasPaused && !isClosed())
        {
            hasPaused = await call.PauseAsync(Limit.Requests) || await call.PauseAsync(bytes);

            // What is relayed to an editor never waits, or the editor would be closed as slow. So a caller that may get
            // its own messages back on other sockets waits for them here, when it sends.
            hasPaused = hasPaused || (call.Account?.Open > 1 && await call.PauseAsync(Limit.ReadBytes));
        }

        call.Account?.Charge(Limit.Requests, 1);
    }
}
