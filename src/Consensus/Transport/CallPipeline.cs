using System.Net.Sockets;
using System.Text;
using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Consensus.Transport;

/// <summary>
/// Makes the calls to another node on one socket. A request is sent without waiting for earlier responses, and the
/// responses have the order of the requests. So each call reads its own response, after the call before it has ended.
/// Any failure closes the socket and fails all calls, so that a late response is never mistaken for another request's.
/// </summary>
/// <param name="socket">The socket, which this owns.</param>
internal sealed class CallPipeline(IPeerSocket socket, TimeProvider time) : IDisposable
{
    private readonly Lock _gate = new();

    // The calls form two chains. A new call sends after _lastSent, when the previous request is written, and reads
    // after _lastEnded, when the previous call has ended. Neither task ever fails.
    private Task _lastSent = Task.CompletedTask;
    private Task _lastEnded = Task.CompletedTask;
    private volatile bool _isClosed;

    // Whether the socket was closed because the other node was silent for too long.
    private volatile bool _hasTimedOut;

    // The bytes from _start to _end are received and not yet read. Only the call whose turn it is uses them.
    private byte[] _buffer = new byte[1024];
    private int _start;
    private int _end;

    /// <summary>What the other node said in the handshake.</summary>
    public Frame.WelcomeBody Welcome { get; set; }

    public bool IsClosed
    {
        get
        {
            lock (_gate)
            {
                try
                {
                    // While a call is in flight, a readable socket may only mean that its response has arrived.
                    return _isClosed || (_lastEnded.IsCompleted && socket.IsClosedByPeer);
                }
                catch (ObjectDisposedException)
                {
                    return true;
                }
            }
        }
    }

    /// <summary>Sends a frame, and reads its response.</summary>
    /// <param name="frame">The whole frame. It is not used after the call has ended.</param>
    /// <param name="expected">The kind of the response. A frame of another kind carries an error message.</param>
    /// <param name="read">Reads the response's body, and must not keep it.</param>
    /// <param name="silence">How long no byte may arrive, once the earlier calls have ended.</param>
    /// <exception cref="OperationCanceledException">The other node was silent, or the call was cancelled.</exception>
    /// <exception cref="UnexpectedFrameException">The response is of another kind.</exception>
    public async ValueTask<TReply> CallAsync<TReply>(
        ReadOnlyMemory<byte> frame,
        FrameKind expected,
        Func<ReadOnlyMemory<byte>, TReply> read,
        TimeSpan silence,
        CancellationToken token
    )
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Task earlier;
        Task sending;
        lock (_gate)
        {
            (earlier, _lastEnded) = (_lastEnded, ended.Task);
            sending = _lastSent = SendAfterAsync(_lastSent, frame);
        }

        try
        {
            await earlier.WaitAsync(token);
            if (_isClosed)
            {
                // If an earlier call has timed out, report a timeout here too. The sender may see this failure first,
                // and would retry a connection that seems merely broken.
                throw _hasTimedOut ? new OperationCanceledException() : new IOException("the connection was closed");
            }

            // Read while the request is still being sent, because the other node reports its progress meanwhile.
            using var expiry = new TimeLimit(silence, time, token);
            var (kind, body) = await ReceiveAsync(expiry, silence);
            await sending.WaitAsync(expiry.Token);
            return kind == expected ? read(body) : throw new UnexpectedFrameException(kind, body.ToArray());
        }
        catch (Exception failure)
        {
            if (failure is OperationCanceledException && !token.IsCancellationRequested)
            {
                _hasTimedOut = true;
            }

            Dispose();
            await sending;
            throw;
        }
        finally
        {
            ended.SetResult();
        }
    }

    public void Dispose()
    {
        _isClosed = true;
        socket.Dispose();
    }

    private async Task SendAfterAsync(Task earlier, ReadOnlyMemory<byte> frame)
    {
        await earlier;
        try
        {
            // Closing the socket ends a send that waits for buffer space.
            await socket.SendAsync(frame, CancellationToken.None);
            PeerTraffic.Sent.Add(frame.Length);
        }
        catch (Exception lost) when (lost is SocketException or IOException or InvalidOperationException)
        {
            // The call that reads finds the socket closed.
            Dispose();
        }
    }

    /// <summary>Reads the next response. Its body is a slice of the buffer.</summary>
    private async ValueTask<(FrameKind Kind, ReadOnlyMemory<byte> Body)> ReceiveAsync(
        TimeLimit expiry,
        TimeSpan silence
    )
    {
        // The timer runs already, and is restarted only when a read has not brought the whole response. That is rare,
        // because responses are small.
        for (var hasHeard = false; ; hasHeard = true)
        {
            while (TakeFrame() is { } frame)
            {
                // A Receiving frame is no response. It only shows that the other node is still reading a long request.
                if (frame.Kind != FrameKind.Receiving)
                {
                    return frame;
                }
            }

            if (hasHeard)
            {
                expiry.CancelAfter(silence);
            }

            var count = await socket.ReceiveAsync(_buffer.AsMemory(_end), expiry.Token);
            _end += count > 0 ? count : throw new IOException("the connection was closed");
            PeerTraffic.Received.Add(count);
        }
    }

    /// <summary>Takes a complete frame from the buffer. If there is none, it makes room for the rest of one.</summary>
    private (FrameKind Kind, ReadOnlyMemory<byte> Body)? TakeFrame()
    {
        var unread = _buffer.AsMemory(_start.._end);

        // The frame's length is in its head, whose last byte is the kind. Until the head is complete, wait for that.
        var length = Frame.HeadLength + (unread.Length < Frame.HeadLength ? 0 : Frame.BodyLengthOf(unread.Span));
        if (unread.Length >= length)
        {
            _start += length;
            return ((FrameKind)unread.Span[Frame.HeadLength - 1], unread[Frame.HeadLength..length]);
        }

        // Move the incomplete frame to the start of a buffer that can hold all of it.
        if (_start > 0 || length > _buffer.Length)
        {
            _buffer = length > _buffer.Length ? new byte[length] : _buffer;
            unread.CopyTo(_buffer);
            (_start, _end) = (0, unread.Length);
        }

        return null;
    }
}

/// <summary>The other node responded with a rejection or an error. The message is the frame's body as text.</summary>
internal sealed class UnexpectedFrameException(FrameKind kind, byte[] body) : IOException(Encoding.UTF8.GetString(body))
{
    public FrameKind Kind => kind;

    public ReadOnlySpan<byte> Body => body;
}
