using System.Net.WebSockets;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// On a follower, proxies an editor's WebSocket to the leader, which hosts the room. It forwards chunks of messages as
/// they arrive, and leaves all validation to the leader.
/// </summary>
internal sealed class LeaderPipe(Call call, EditorSocket editor, WebSocket toLeader, Member leader)
{
    private const int Part = 4 << 10;

    private static readonly TimeSpan _betweenLooks = TimeSpan.FromMilliseconds(500);

    /// <summary>Why this node aborted the connection to the leader; null unless it has.</summary>
    private volatile Closing? _cut;

    /// <summary>Runs until either side closes, or another node leads.</summary>
    public async Task RunAsync()
    {
        var receiving = PassUpAsync();
        Closing closing;

        // Poll for a new leader, because one that hangs or is cut off leaves a connection that looks alive.
        await using (call.Api.Time.CreateTimer(
            static pipe => ((LeaderPipe)pipe!).Look(), this, _betweenLooks, _betweenLooks))
        {
            closing = await PassDownAsync();
        }

        toLeader.Abort();
        await editor.CloseAsync(closing, receiving);
    }

    private void Look()
    {
        var isStopping = call.Api.Feeds.IsStopping;
        if (isStopping || call.Api.Consensus.Leadership.Leader?.Id != leader.Id)
        {
            _cut = isStopping ? Closing.Stopping : Closing.LeaderChanged;
            toLeader.Abort();
        }
    }

    private async Task<Closing> PassDownAsync()
    {
        try
        {
            var buffer = new byte[Part].AsMemory();
            while (true)
            {
                var part = await toLeader.ReceiveAsync(buffer, CancellationToken.None);
                if (part.MessageType == WebSocketMessageType.Close)
                {
                    return new Closing((int)toLeader.CloseStatus!, toLeader.CloseStatusDescription ?? "");
                }

                if (!await editor.SendAsync(buffer[..part.Count], part.EndOfMessage))
                {
                    return Closing.Slow;
                }
            }
        }
        catch (Exception gone) when (EditorSocket.IsGone(gone))
        {
            return _cut ?? Closing.LeaderChanged;
        }
    }

    private async Task PassUpAsync()
    {
        try
        {
            var buffer = new byte[Part].AsMemory();
            while (await editor.Socket.ReceiveAsync(buffer, CancellationToken.None) is
                { MessageType: not WebSocketMessageType.Close } part)
            {
                await toLeader.SendAsync(
                    buffer[..part.Count], part.MessageType, part.EndOfMessage, CancellationToken.None);
            }
        }
        catch (Exception gone) when (EditorSocket.IsGone(gone))
        {
            // One side has disconnected. If the leader is still there, it stores what has reached it.
        }

        try
        {
            await EditorSocket.TellAsync(toLeader, Closing.Left);
        }
        catch (Exception gone) when (EditorSocket.IsGone(gone))
        {
            // The loop in the other direction notices that too.
        }

        await EditorSocket.DrainAsync(editor.Socket);
    }
}
