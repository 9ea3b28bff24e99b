using System.Net.WebSockets;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Receives and parses complete messages from an editor's WebSocket. A long message reserves its memory in the budget
/// for request bodies. Most messages are updates with one edit. The room may also request the editor's state, which is
/// its whole document, and has a higher limit.
/// </summary>
internal sealed class MessageReader(WebSocket socket, Call call) : IDisposable
{
    /// <summary>
    /// A message that is too long is read and discarded up to this length, because a long state must not disconnect its
    /// editor.
    /// </summary>
    private const long MaxSkippedBytes = 64 << 20;

    /// <summary>Longer messages are not parsed on the thread that serves sockets.</summary>
    private const int MaxInlineParseBytes = 64 << 10;

    private readonly byte[] _smallBuffer = new byte[2 << 10];
    private readonly Reservation _memory = call.Api.Bodies.Open(call.Http, call.BudgetOwner);

    /// <summary>How many bytes were received for the last message.</summary>
    public long Length { get; private set; }

    /// <summary>Reads the next message. Its memory stays reserved until the next call.</summary>
    /// <param name="editor">The editor, whose complete state may be longer than its other messages.</param>
    /// <param name="longMessages">Limits how many long messages are parsed at a time.</param>
    /// <returns>Null when the editor has closed the connection.</returns>
    public async ValueTask<EditorMessage?> ReadAsync(Editor editor, SemaphoreSlim longMessages)
    {
        // Release the previous message's memory. The reservation can be used again afterwards.
        _memory.Dispose();
        var buffer = _smallBuffer;
        var length = 0;
        while (true)
        {
            var chunk = await ReceiveAsync(buffer.AsMemory(length));
            // The protocol has only binary messages. Text is an error, and the third type closes the connection.
            if (chunk.MessageType != WebSocketMessageType.Binary)
            {
                return chunk.MessageType == WebSocketMessageType.Text
                    ? new EditorMessage.Rejected(CloseReason.Damaged)
                    : null;
            }

            length += chunk.Count;
            Length = length;

            var isState = IsRequestedState(editor, buffer);
            var maxLength = DocumentLimits.MessageHeader + (isState ? DocumentLimits.State : DocumentLimits.Update);
            var needsLargerBuffer = !chunk.EndOfMessage && length == buffer.Length && length <= maxLength;
            var lacksMemory = needsLargerBuffer && !TryGrow(ref buffer, maxLength);

            // Without memory the editor is closed, unless the room can do without this message.
            var isDispensable = isState && CanSkipState(editor);
            if (lacksMemory && !isDispensable)
            {
                return new EditorMessage.Rejected(CloseReason.Busy);
            }

            if (length > maxLength || lacksMemory)
            {
                return await DiscardAsync(buffer, chunk.EndOfMessage);
            }

            if (chunk.EndOfMessage)
            {
                break;
            }

            // More follows. The editor may finish this message even if its token expires meanwhile.
            editor.BeginMessage();
        }

        if (length <= MaxInlineParseBytes)
        {
            return EditorMessage.Read(buffer.AsSpan(0, length));
        }

        // ForceYielding leaves the socket's thread even if the permit is free.
        await longMessages.WaitAsync().ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
        try
        {
            return EditorMessage.Read(buffer.AsSpan(0, length));
        }
        finally
        {
            _ = longMessages.Release();
        }
    }

    public void Dispose() => _memory.Dispose();

    /// <summary>
    /// Whether a message is the editor's complete state of the document, which the room has requested. It arrives as
    /// Yjs's sync step 2, which the first two bytes identify, and may be longer than an update.
    /// </summary>
    private static bool IsRequestedState(Editor editor, byte[] buffer) =>
        editor.IsStateRequested && buffer is [Messages.Sync, Messages.Step2, ..];

    /// <summary>
    /// Whether the room can do without the requested state. It usually wants it only to shorten the document's rows.
    /// But if an update of this editor was too long to be stored (<c>OverflowReason</c>), the state must be stored in
    /// its place, or that edit is lost.
    /// </summary>
    private static bool CanSkipState(Editor editor) => editor.OverflowReason is null;

    /// <summary>Discards a message that is too long, or gets no memory. The room learns only its kind.</summary>
    private async ValueTask<EditorMessage> DiscardAsync(byte[] buffer, bool hasEnded)
    {
        var message = EditorMessage.OfTooLong(buffer);
        if (message is EditorMessage.Rejected)
        {
            // The connection will be closed, so the rest need not be read.
            return message;
        }

        return hasEnded || await SkipAsync(buffer) ? message : new EditorMessage.Rejected(CloseReason.LongUpdate);
    }

    /// <exception cref="TimeoutException">
    /// The editor stalls in the middle of a message that holds reserved memory.
    /// </exception>
    private ValueTask<ValueWebSocketReceiveResult> ReceiveAsync(Memory<byte> into)
    {
        var receiving = socket.ReceiveAsync(into, CancellationToken.None);
        return _memory.Amount == 0 || receiving.IsCompleted
            ? receiving
            : new(receiving.AsTask().WaitAsync(call.Api.Bodies.MaxStall, call.Api.Time));
    }

    private bool TryGrow(ref byte[] buffer, int maxLength)
    {
        // One byte beyond the maximum shows that a message is too long.
        var length = Math.Min(4 * buffer.Length, maxLength + 1);

        // A message can't be split, so OrAlone lets it exceed the budget if it is the only large one.
        if (!_memory.TryResize(length, Admission.OrAlone))
        {
            return false;
        }

        Array.Resize(ref buffer, length);
        return true;
    }

    /// <summary>Reads and discards the rest of a message, up to <see cref="MaxSkippedBytes"/>.</summary>
    /// <returns>Whether the message has ended.</returns>
    private async ValueTask<bool> SkipAsync(byte[] buffer)
    {
        for (var skipped = 0L; skipped < MaxSkippedBytes; )
        {
            var chunk = await ReceiveAsync(buffer);
            Length += chunk.Count;
            if (chunk.EndOfMessage)
            {
                return chunk.MessageType == WebSocketMessageType.Binary;
            }

            skipped += chunk.Count;
        }

        return false;
    }
}
