using System.Net.Sockets;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Platform.Connections;

/// <summary>
/// A connection from another node, whose reads complete on a thread of its own. A message then wakes one thread. The
/// runtime's sockets wake three: the one that polls all sockets, a worker of the pool, and the worker's successor.
/// </summary>
/// <remarks>
/// The code after a read runs on that thread, and delays only this connection if it blocks. The socket must never
/// wait in an asynchronous call, or the runtime polls it too from then on.
/// </remarks>
internal sealed class SocketStream : Stream
{
    private readonly Socket _socket;
    private readonly SemaphoreSlim _threads;
    private readonly Action _onEnd;

    // Guards _readable and _isClosed. The thread waits on it while bytes have arrived that nobody wants yet.
    private readonly object _gate = new();
    private TaskCompletionSource? _readable;
    private bool _isClosed;

    // Whether the last read has filled its buffer. Only one read runs at a time.
    private bool _mayHaveMore;

    private SocketStream(Socket socket, SemaphoreSlim threads, Action onEnd) =>
        (_socket, _threads, _onEnd) = (socket, threads, onEnd);

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Takes over a connected socket; null if it can get no thread.</summary>
    /// <param name="threads">Counts the threads that may still be started.</param>
    /// <param name="onEnd">Called when the other end has closed the connection, and its bytes have been read.</param>
    public static SocketStream? TryStart(Socket socket, SemaphoreSlim threads, Action onEnd)
    {
        // Elsewhere, shutting a socket down may not wake the thread that polls it.
        if (!OperatingSystem.IsLinux() || !threads.Wait(millisecondsTimeout: 0))
        {
            return null;
        }

        try
        {
            socket.Blocking = false;
            var stream = new SocketStream(socket, threads, onEnd);
            new Thread(stream.Watch) { Name = "raft-peer", IsBackground = true }.UnsafeStart();
            return stream;
        }
        catch (Exception refused) when (refused is OutOfMemoryException or ThreadStartException)
        {
            // The system limits the process's threads. The socket's asynchronous calls work in either mode.
            threads.Release();
            return null;
        }
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        for (var mayHaveBytes = _mayHaveMore; ; mayHaveBytes = true)
        {
            if (mayHaveBytes && TryReceive(buffer.Span, SocketFlags.None) is { } count)
            {
                _mayHaveMore = count == buffer.Length;
                return count;
            }

            await WhenReadable().WaitAsync(cancellationToken);
        }
    }

    /// <summary>Sends all bytes. Only the end of the connection ends a send that waits for buffer space.</summary>
    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        var rest = buffer[Send(buffer.Span, waits: false)..];
        return rest.IsEmpty ? default : new(WriteOnOwnThreadAsync(rest));
    }

    public override void Flush() { }

    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    /// <summary>Ends the connection after the bytes that were sent. Closing the socket first discards them.</summary>
    protected override void Dispose(bool disposing)
    {
        lock (_gate)
        {
            _isClosed = true;
            Monitor.Pulse(_gate);
        }

        try
        {
            // This wakes the thread, which closes the socket.
            _socket.Shutdown(SocketShutdown.Both);
        }
        catch (Exception ended) when (ended is SocketException or ObjectDisposedException)
        {
            // The connection has ended already.
        }

        base.Dispose(disposing);
    }

    private static IOException Broken(Exception cause) =>
        new(cause is SocketException ? cause.Message : "the connection was closed", cause);

    private Task<int> WriteOnOwnThreadAsync(ReadOnlyMemory<byte> bytes) =>
        OwnThread.RunAsync(() => Send(bytes.Span, waits: true));

    /// <summary>Returns how many bytes it has sent.</summary>
    private int Send(ReadOnlySpan<byte> bytes, bool waits)
    {
        try
        {
            var sent = 0;
            do
            {
                if (waits)
                {
                    _socket.Poll(Timeout.InfiniteTimeSpan, SelectMode.SelectWrite);
                }

                sent += _socket.Send(bytes[sent..], SocketFlags.None, out var error);
                ThrowIfFailed(error);
            } while (waits && sent < bytes.Length);

            return sent;
        }
        catch (Exception ended) when (ended is SocketException or ObjectDisposedException)
        {
            throw Broken(ended);
        }
    }

    /// <summary>Returns how many bytes it has received: 0 at the end, and null if none have arrived.</summary>
    private int? TryReceive(Span<byte> into, SocketFlags flags)
    {
        try
        {
            var count = _socket.Receive(into, flags, out var error);
            ThrowIfFailed(error);
            return error == SocketError.WouldBlock ? null : count;
        }
        catch (Exception ended) when (ended is SocketException or ObjectDisposedException)
        {
            throw Broken(ended);
        }
    }

    private static void ThrowIfFailed(SocketError error)
    {
        if (error is not (SocketError.Success or SocketError.WouldBlock))
        {
            throw new SocketException((int)error);
        }
    }

    private Task WhenReadable()
    {
        lock (_gate)
        {
            if (_isClosed)
            {
                throw new IOException("the connection was closed");
            }

            Monitor.Pulse(_gate);
            return (_readable = new TaskCompletionSource()).Task;
        }
    }

    private void Watch()
    {
        for (var isClosed = false; !isClosed; )
        {
            PollForBytes();
            TaskCompletionSource? readable;
            lock (_gate)
            {
                while (_readable is null && !_isClosed)
                {
                    Monitor.Wait(_gate);
                }

                (readable, _readable, isClosed) = (_readable, null, _isClosed);
            }

            readable?.SetResult();
        }

        _socket.Dispose();
        _threads.Release();
    }

    /// <summary>Waits until a read would not block. The read finds any failure itself.</summary>
    private void PollForBytes()
    {
        try
        {
            _socket.Poll(Timeout.InfiniteTimeSpan, SelectMode.SelectRead);
            if (Volatile.Read(ref _readable) is not null || TryReceive([0], SocketFlags.Peek) != 0)
            {
                return;
            }
        }
        catch (Exception ended) when (ended is IOException or SocketException or ObjectDisposedException)
        {
            // The connection is broken, which is an end too.
        }

        _onEnd();
    }
}
