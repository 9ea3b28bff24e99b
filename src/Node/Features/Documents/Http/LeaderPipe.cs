using System.Net.WebSockets;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// On a follower, proxies an editor's WebSocket to the leader, which hosts the room. It forwards chunks of messages as
/// they arrive, and leaves all validation to the leader.
/// </summary>
internal sealed class LeaderPipe(Call call, EditorSocket editor, WebSocket toLeader, Member leader)
{
    private const int ChunkSize = 4 << 10;

    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>Why this node aborted the connection to the leader; null unless it has.</summary>
    private volatile CloseReason? _abortReason;

    /// <summary>Runs until either side closes, or another node leads.</summary>
    public async Task RunAsync()
    {
        var receiving = RelayToLeaderAsync();
        CloseReason closing;

        // Poll for a new leader, because one that hangs or is cut off leaves a connection that looks alive.
        await using (
            call.Api.Time.CreateTimer(
                static pipe => ((LeaderPipe)pipe!).CheckLeader(),
                this,
                _pollInterval,
                _pollInterval
            )
        )
        {
            closing = await RelayToEditorAsync();
        }

        toLeader.Abort();
        await editor.CloseAsync(closing, receiving);
    }

    private void CheckLeader()
    {
        var isStopping = call.Api.Feeds.IsStopping;
        if (isStopping || call.Api.Consensus.Leadership.Leader?.Id != leader.Id)
        {
            _abortReason = isStopping ? CloseReason.Stopping : CloseReason.LeaderChanged;
            toLeader.Abort();
        }
    }

    /// <summary>
    /// Relays the leader's messages until that ends, and returns the reason with which to close the editor.
    /// </summary>
    private async Task<CloseReason> RelayToEditorAsync()
    {
        try
        {
            var buffer = new byte[ChunkSize].AsMemory();
            while (true)
            {
                var chunk = await toLeader.ReceiveAsync(buffer, CancellationToken.None);
                if (chunk.MessageType == WebSocketMessageType.Close)
                {
                    return new CloseReason((int)toLeader.CloseStatus!, toLeader.CloseStatusDescription ?? "");
                }

                if (!await editor.SendAsync(buffer[..chunk.Count], chunk.EndOfMessage))
                {
                    // The editor has read nothing for too long.
                    return CloseReason.Slow;
                }
            }
        }
        catch (Exception exception) when (WebSocketConnections.IsDisconnect(exception))
        {
            return _abortReason ?? CloseReason.LeaderChanged;
        }
    }

    private async Task RelayToLeaderAsync()
    {
        try
        {
            var buffer = new byte[ChunkSize].AsMemory();
            var isClosed = () => toLeader.State != WebSocketState.Open;
            var beginsMessage = true;
            while (
                await editor.Socket.ReceiveAsync(buffer, CancellationToken.None)
                    is { MessageType: not WebSocketMessageType.Close } chunk
            )
            {
                if (beginsMessage)
                {
                    // Step 1 of Yjs's sync protocol requests the document, so it counts as a read. AdmitAsync waits
                    // until the editor's rate limits allow the message.
                    var asksForState = buffer.Span[..chunk.Count] is [Messages.Sync, Messages.Step1, ..];
                    await EditorPacing.AdmitAsync(call, asksForState, isClosed);
                }

                beginsMessage = chunk.EndOfMessage;
                call.Account?.Charge(Limit.WriteBytes, chunk.Count);
                await toLeader.SendAsync(
                    buffer[..chunk.Count],
                    chunk.MessageType,
                    chunk.EndOfMessage,
                    CancellationToken.None
                );
            }
        }
        catch (Exception exception) when (WebSocketConnections.IsDisconnect(exception))
        {
            // One side has disconnected. If the leader is still there, it stores what has reached it.
        }

        try
        {
            await EditorSocket.SendCloseAsync(toLeader, CloseReason.Left);
        }
        catch (Exception exception) when (WebSocketConnections.IsDisconnect(exception))
        {
            // The loop in the other direction notices that too.
        }

        // Discard what the editor still sends, so that it gets to read the close code.
        await WebSocketConnections.DrainAsync(editor.Socket);
    }
}
