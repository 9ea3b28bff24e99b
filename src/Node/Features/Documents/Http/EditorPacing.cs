using RaftCluster.Node.Api;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Applies a token's rate limits to the messages that an editor of a document sends over its WebSocket. It slows the
/// editor down instead of rejecting messages. It runs on the node that the editor is connected to.
/// </summary>
internal static class EditorPacing
{
    /// <summary>Waits until a received message may be handled, and charges it as a request.</summary>
    /// <param name="asksForState">Whether it asks for the document, and so is a read.</param>
    /// <param name="isClosed">Whether the socket has been closed, which ends the wait.</param>
    public static async ValueTask AdmitAsync(Call call, bool asksForState, Func<bool> isClosed)
    {
        var byteLimit = asksForState ? Limit.ReadBytes : Limit.WriteBytes;

        // PauseAsync waits a while if a limit is used up, and returns whether it did. Repeat until none is used up.
        var hasPaused = true;
        while (hasPaused && !isClosed())
        {
            hasPaused = await call.PauseAsync(Limit.Requests) || await call.PauseAsync(byteLimit);

            // The room relays each edit to the token's other sockets, if it has several open, where it counts as bytes
            // read. Those sockets can't wait, or they would be closed as slow. So the sender waits for that limit too.
            hasPaused = hasPaused || (call.Account?.Open > 1 && await call.PauseAsync(Limit.ReadBytes));
        }

        call.Account?.Charge(Limit.Requests, 1);
    }
}
