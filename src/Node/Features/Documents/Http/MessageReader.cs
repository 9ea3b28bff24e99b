using System.Net.WebSockets;
using RaftCluster.Node.Http;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Receives and parses complete messages from an editor's WebSocket. A long message reserves its memory in the budget
/// for request bodies.
/// </summary>
internal sealed class MessageReader(WebSocket socket, Call call) : IDisposable
{
    /// <summary>
    /// A message that is too long is read and discarded up to this length, because a long state must not disconnect its
    /// editor.
    /// </summary>
    private const long MostSkipped = 64 << 20;

    /// <summary>Longer messages are not parsed on the thread that serves sockets.</summary>
    private const int ParsedAtOnce = 64 << 10;

    private readonly byte[] _short = new byte[2 << 10];
    private readonly Reservation _memory = call.Api.Bodies.Open(call.Http, call.BudgetOwner);

    /// <summary>Reads the next message. Its memory stays reserved until the next call.</summary>
    /// <param name="editor">The editor, whose complete state may be longer than its other messages.</param>
    /// <param name="longMessages">Limits how many long messages are parsed at a time.</param>
    /// <returns>Null when the editor has closed the connection.</returns>
    public async ValueTask<EditorMessage?> ReadAsync(Editor editor, SemaphoreSlim longMessages)
    {
        Dispose();
        var buffer = _short;
var length = 0;
        while (true)
        {
            var part = await ReceiveAsync(buffer.AsMemory(length));
            if (part.MessageType != WebSocketMessageType.Binary)
            {
                return part.MessageType == WebSocketMessageType.Text
                    ? new EditorMessage.Refused(Closing.Damaged)
                    : null;
            }

            length += part.Count;
            var isState = editor.RowsToFold > 0 && buffer is [Messages.Sync, Messages.Step2, ..];
            var longest = DocumentLimits.MessageHeader + (isState ? DocumentLimits.State : DocumentLimits.Update);
            var lacksMemory = !part.EndOfMessage
                && length == buffer.Length
                && length <= longest
                && !TryGrow(ref buffer, longest);
            if (lacksMemory && !(isState && editor.Overflow is null))
            {
                return new EditorMessage.Refused(Closing.Busy);
            }

            // A fold can be done later, so a state that does not fit into memory is skipped too.
            if (length > longest || lacksMemory)
            {
                var message = EditorMessage.OfTooLong(buffer);
                return message is EditorMessage.Refused || part.EndOfMessage || await SkipAsync(buffer)
                    ? message
                    : new EditorMessage.Refused(Closing.LongUpdate);
            }

            if (part.EndOfMessage)
            {
                break;
            }
        }

        if (length <= ParsedAtOnce)
        {
            return EditorMessage.Read(buffer.AsSpan(0, length));
        }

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

    /// <summary>Releases the memory of the last message.</summary>
    public void Dispose() => _memory.Dispose();

    /// <exception cref="TimeoutException">
    /// The editor stalls in the middle of a message that holds reserved memory.
    /// </exception>
    private ValueTask<ValueWebSocketReceiveResult> ReceiveAsync(Memory<byte> into)
    {
        var receiving = socket.ReceiveAsync(into, CancellationToken.None);
        return _memory.Amount == 0 || receiving.IsCompleted
            ? receiving
            : new(receiving.AsTask().WaitAsync(call.Api.Bodies.LongestStall, call.Api.Time));
    }

    private bool TryGrow(ref byte[] buffer, int longest)
    {
        var length = Math.Min(4 * buffer.Length, longest + 1);
        if (!_memory.TryResize(length, Admission.OrAlone))
        {
            return false;
        }

        Array.Resize(ref buffer, length);
        return true;
    }

    /// <returns>Whether the message has ended.</returns>
    private async ValueTask<bool> SkipAsync(byte[] buffer)
    {
        for (var skipped = 0L; skipped < MostSkipped;)
        {
            var part = await ReceiveAsync(buffer);
            if (part.EndOfMessage)
            {
                return part.MessageType == WebSocketMessageType.Binary;
            }

            skipped += part.Count;
        }

        return false;
    }
}
