using RaftCluster.Node.Api;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Carries messages between an editor's WebSocket and its room (the open Yjs document), on the leader.
/// </summary>
internal sealed class EditorSession(Call call, EditorSocket socket, OpenRoom room, Editor editor, DocumentName name)
{
    /// <summary>A long message is sent in chunks, so that no connection holds a copy of all of it.</summary>
    private const int ChunkSize = 32 << 10;

    /// <summary>Responses that are built from more bytes of rows than this are built one at a time.</summary>
    private const int LongResponseBytes = 256 << 10;

    /// <summary>
    /// Runs until the editor is closed, or has left. One loop passes the socket's messages to the room, and another
    /// sends what the room has queued in the <see cref="Editor"/>.
    /// </summary>
    public async Task RunAsync()
    {
        var receiving = ReceiveAsync();
        try
        {
            await SendQueuedAsync();
        }
        catch (Exception exception) when (WebSocketConnections.IsDisconnect(exception))
        {
            // What the editor sent before it disconnected is still stored.
            await receiving;
        }
        finally
        {
            // The first reason counts, so this has an effect only after an unexpected exception.
            editor.Close(CloseReason.Failed);
            call.Api.Get<Rooms>().Leave(room, editor);
        }

        await socket.CloseAsync(await editor.Closed, receiving);
    }

    private async Task ReceiveAsync()
    {
        try
        {
            using (var reader = new MessageReader(socket.Socket, call))
            {
                var longMessages = call.Api.Get<Rooms>().LongMessages;
                var isClosed = () => editor.IsClosed;
                while (!editor.IsClosed && await reader.ReadAsync(editor, longMessages) is { } message)
                {
                    // Wait until the caller's rate limits allow the message.
                    await EditorPacing.AdmitAsync(call, message is EditorMessage.SyncRequest, isClosed);
                    call.Account?.Charge(Limit.WriteBytes, reader.Length);
                    if (message is EditorMessage.Edit)
                    {
                        // The room checks tokens only periodically, and a revoked token must not write.
                        editor.CheckToken();
                        if (editor.MayWrite && DocumentRequests.CheckQuota(call, name, reader.Length) is { } full)
                        {
                            editor.Close(new(CloseReason.Later, full.Detail));
                            break;
                        }
                    }

                    room.Receive(editor, message);
                    editor.EndMessage();
                    // Stop reading while too many of this editor's updates wait to be stored.
                    if (editor.ReadyForMore is { IsCompleted: false } relieved)
                    {
                        _ = await Task.WhenAny(relieved, editor.Closed);
                    }
                }
            }

            editor.Close(CloseReason.Left);
            await WebSocketConnections.DrainAsync(socket.Socket);
        }
        catch (TimeoutException)
        {
            editor.Close(CloseReason.Slow);
        }
        catch (Exception exception) when (WebSocketConnections.IsDisconnect(exception))
        {
            editor.Close(CloseReason.Left);
        }
        finally
        {
            // Only an unexpected exception gets here with the editor still open.
            editor.Close(CloseReason.Failed);
        }
    }

    private async Task SendQueuedAsync()
    {
        while (!editor.IsClosed && await editor.WaitToSendAsync())
        {
            while (editor.TryTake(out var next))
            {
                // An item is either an encoded message, or a sync response that has yet to be built.
                await (next.Message is { } message ? SendInChunksAsync(message) : BuildAndSendAsync(next.Sync!));
            }
        }
    }

    // Builds and sends sync step 2, the content that the editor lacks. Long responses are built one at a time, to limit
    // memory.
    private async ValueTask BuildAndSendAsync(SyncResponse response)
    {
        using var memory = call.Api.Budgets.EditorMessages.Open(editor.Owner);
        var semaphore = response.RowBytes > LongResponseBytes ? call.Api.Get<Rooms>().LongMessages : null;
        await (semaphore?.WaitAsync() ?? Task.CompletedTask);
        byte[] message;
        try
        {
            message = editor.IsClosed ? [] : Build(response, memory);
        }
        finally
        {
            _ = semaphore?.Release();
        }

        await SendInChunksAsync(message, isLoad: true);
    }

    /// <returns>An empty array if the editor had to be closed.</returns>
    private byte[] Build(SyncResponse response, Reservation memory)
    {
        // A new editor, which knows nothing, needs the whole content of the rows. That is stored as base64, four
        // characters for three bytes, so its memory can be reserved before the rows are read. OrAlone also admits a
        // message beyond the budget if no other large one is in it, because it can't be split.
        var expected = response.Known.Ranges.IsEmpty ? response.RowBytes / 4 * 3 : 0;
        if (!memory.TryResize(expected, Admission.OrAlone))
        {
            editor.Close(CloseReason.Busy);
            return [];
        }

        // Null means that compaction has dropped one of the rows since the editor requested them.
        if (response.ToMessage(row => room.Read(row, response.Revision)) is not { } message)
        {
            editor.Close(CloseReason.Compacted);
            return [];
        }

        if (!memory.TryResize(message.Length, Admission.OrAlone))
        {
            editor.Close(CloseReason.Busy);
            return [];
        }

        return message;
    }

    private async ValueTask SendInChunksAsync(byte[] message, bool isLoad = false)
    {
        for (var offset = 0; offset < message.Length; offset += ChunkSize)
        {
            // A load that outlasts each JWT would start again forever. Its content is from before the close.
            if (
                editor.IsClosed
                && !(
                    isLoad
                    && (await editor.Closed).Code == CloseReason.Unauthenticated
                    && !call.Api.Feeds.IsStopping
                    && editor.MayFinishLoad?.Invoke() == true
                )
            )
            {
                return;
            }

            var length = Math.Min(ChunkSize, message.Length - offset);
            if (!await socket.SendAsync(message.AsMemory(offset, length), isLast: offset + length == message.Length))
            {
                editor.Close(CloseReason.Slow);
                return;
            }
        }
    }
}
