using System.Threading.Channels;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>
/// One end of a TCP connection. Bytes arrive in order, and wait for the end of a cut. A write never waits. A crash
/// loses the bytes that are still on their way.
/// </summary>
internal sealed class SocketEnd : Stream
{
    /// <summary>The first byte of the frame that closes a WebSocket.</summary>
    private const byte CloseFrame = 0x88;

    private static readonly TimeSpan _retransmission = TimeSpan.FromMilliseconds(200);

    private readonly Network _network;
    private readonly object _machine;
    private readonly ProcessTime _time;
    private readonly Channel<byte[]> _received = Channel.CreateUnbounded<byte[]>();
    private readonly List<byte[]> _unsent = [];
    private SocketEnd _peer = null!;
    private ReadOnlyMemory<byte> _unread;
    private bool _isSending;
    private bool _hasSentAll;
    private bool _isClosed;

    private SocketEnd(Network network, (object Machine, ProcessTime Time) process) =>
        (_network, _machine, _time) = (network, process.Machine, process.Time);

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public static (SocketEnd Client, SocketEnd Server) Connect(
        Network network,
        (object Machine, ProcessTime Time) client,
        (object Machine, ProcessTime Time) server
    )
    {
        var (one, other) = (new SocketEnd(network, client), new SocketEnd(network, server));
        (one._peer, other._peer) = (other, one);
        return (one, other);
    }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (_unread.IsEmpty && await _received.Reader.WaitToReadAsync(cancellationToken))
        {
            _unread = await _received.Reader.ReadAsync(cancellationToken);
        }

        var count = Math.Min(buffer.Length, _unread.Length);
        _unread[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (!_hasSentAll)
        {
            // After that frame a WebSocket's client waits for the end of the stream, and it does so by the real clock.
            _hasSentAll = buffer.Span is [CloseFrame, ..];
            _unsent.Add(buffer.ToArray());
            Send();
        }

        return ValueTask.CompletedTask;
    }

    public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override void Flush() { }

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (!_isClosed)
        {
            _isClosed = _hasSentAll = true;
            if (_time.HasEnded)
            {
                _unsent.Clear();
            }
            else
            {
                // The reader of a process that has crashed must never run again.
                _received.Writer.TryComplete();
            }

            Send();
        }

        base.Dispose(disposing);
    }

    private void Send()
    {
        if (!_isSending)
        {
            _isSending = true;
            _peer._time.After(_network.Latency(_machine, _peer._machine), Deliver);
        }
    }

    private void Deliver()
    {
        if (_network.IsCut(_machine, _peer._machine))
        {
            _peer._time.After(_retransmission, Deliver);
            return;
        }

        _isSending = false;
        _unsent.ForEach(bytes => _peer._received.Writer.TryWrite(bytes));
        _unsent.Clear();
        if (_hasSentAll)
        {
            _peer._received.Writer.TryComplete();
        }
    }
}
