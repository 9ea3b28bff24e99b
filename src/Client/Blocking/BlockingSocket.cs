using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// A socket stream that blocks the caller's thread. It polls the attempt's timer while it waits, so timeouts work
/// without the thread pool.
/// </summary>
internal sealed class BlockingSocket(Socket socket) : Stream
{
    /// <summary>The attempt that uses the connection; null while none does.</summary>
    internal AttemptTimer? Timer { get; set; }

    /// <summary>
    /// Whether an idle connection was closed by the other side. No response is due on it, so it is readable only then.
    /// </summary>
    internal bool IsStale => socket.Poll(TimeSpan.Zero, SelectMode.SelectRead);

    public override bool CanRead => true;

    public override bool CanWrite => true;

    public override bool CanSeek => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Races a host's addresses as <see cref="HappyEyeballs"/> does, but without the thread pool.</summary>
    /// <exception cref="SocketException">No address accepted the connection.</exception>
    internal static BlockingSocket Connect(Uri address, TimeSpan timeout, AttemptTimer timer)
    {
        var error = SocketError.HostNotFound;
        var hosts = IPAddress.TryParse(address.IdnHost, out var one) ? [one] : Dns.GetHostAddresses(address.IdnHost);
        var waiting = HappyEyeballs.Order(hosts, address.Port);
        var attempts = new List<Socket>();
        var (newest, startedAt) = (waiting.Peek(), 0L);
        try
        {
            while (attempts.Count + waiting.Count > 0)
            {
                var waited = Stopwatch.GetElapsedTime(startedAt);
                if (waiting.Count > 0 && (attempts.Count == 0 || waited >= HappyEyeballs.NextAddressAfter))
                {
                    if (attempts.Count > 0)
                    {
                        HappyEyeballs.RecordSlow(newest);
                    }

                    (newest, startedAt) = (waiting.Dequeue(), Stopwatch.GetTimestamp());
                    error = Begin(newest, attempts);
                    continue;
                }

                // Windows signals a failure as an error, and other systems as writability. The socket's error code
                // then tells which it was.
                List<Socket> writable = [.. attempts];
                List<Socket> failed = [.. attempts];
                Socket.Select(checkRead: null, writable, failed, AttemptTimer.Period);
                foreach (var ended in writable.Union(failed))
                {
                    error = (SocketError)(int)ended.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error)!;
                    attempts.Remove(ended);
                    if (error == SocketError.Success)
                    {
                        Transport.Configure(ended);
                        return new BlockingSocket(ended) { Timer = timer };
                    }

                    ended.Dispose();
                }

                timer.Tick();
                timer.Token.ThrowIfCancellationRequested();
                if (
                    waiting.Count == 0
                    && attempts.Count > 0
                    && Stopwatch.GetElapsedTime(startedAt) > Timeouts.Of(timeout)
                )
                {
                    throw new SocketException((int)SocketError.TimedOut);
                }
            }

            throw new SocketException((int)error);
        }
        finally
        {
            attempts.ForEach(loser => loser.Dispose());
        }
    }

    public override int Read(Span<byte> buffer)
    {
        while (true)
        {
            Wait(SelectMode.SelectRead);
            var count = socket.Receive(buffer, SocketFlags.None, out var error);
            if (IsDone(error))
            {
                Timer!.Received();
                return count;
            }
        }
    }

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        while (!buffer.IsEmpty)
        {
            Wait(SelectMode.SelectWrite);
            var count = socket.Send(buffer, SocketFlags.None, out var error);
            // This throws if the connection broke. If the send would block, nothing was sent, and the loop tries again.
            _ = IsDone(error);
            buffer = buffer[Math.Max(count, 0)..];
        }
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Flush() { }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        socket.Dispose();
        base.Dispose(disposing);
    }

    /// <summary>Starts to connect, and adds the socket to the attempts unless it fails at once.</summary>
    private static SocketError Begin(IPEndPoint to, List<Socket> attempts)
    {
        Socket? opened = null;
        try
        {
            opened = new Socket(to.AddressFamily, SocketType.Stream, ProtocolType.Tcp)
            {
                NoDelay = true,
                Blocking = false,
            };
            attempts.Add(opened);
            opened.Connect(to);
            return SocketError.Success;
        }
        catch (SocketException failed)
        {
            if (opened is not null && failed.SocketErrorCode is not (SocketError.WouldBlock or SocketError.InProgress))
            {
                attempts.Remove(opened);
                opened.Dispose();
            }

            return failed.SocketErrorCode;
        }
    }

    /// <summary>True if a socket call succeeded, and false if it would block. Any other error is thrown.</summary>
    private static bool IsDone(SocketError error) =>
        error switch
        {
            SocketError.Success => true,
            SocketError.WouldBlock => false,
            _ => throw new IOException("The connection broke.", new SocketException((int)error)),
        };

    /// <summary>
    /// Blocks until the socket is ready. Each tick lets the timer cancel its token if the attempt has timed out.
    /// </summary>
    private void Wait(SelectMode mode)
    {
        Timer!.Token.ThrowIfCancellationRequested();
        while (!socket.Poll(AttemptTimer.Period, mode))
        {
            Timer.Tick();
            Timer.Token.ThrowIfCancellationRequested();
        }
    }
}
