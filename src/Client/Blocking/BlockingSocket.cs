using System.Diagnostics;
using System.Net;
using System.Net.Sockets;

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

    /// <summary>Connects to the first address of a host that accepts the connection.</summary>
    /// <exception cref="SocketException">No address accepted the connection.</exception>
    internal static BlockingSocket Connect(Uri address, TimeSpan timeout, AttemptTimer timer)
    {
        var error = SocketError.HostNotFound;
        var hosts = IPAddress.TryParse(address.IdnHost, out var one) ? [one] : Dns.GetHostAddresses(address.IdnHost);
        foreach (var host in hosts)
        {
            Socket? socket = null;
            try
            {
                socket = new Socket(host.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
                Connect(socket, new IPEndPoint(host, address.Port), timeout, timer);
                var connected = new BlockingSocket(socket) { Timer = timer };
                // The stream owns the socket now, so the finally block must not dispose it.
                socket = null;
                return connected;
            }
            catch (SocketException failed)
            {
                error = failed.SocketErrorCode;
            }
            finally
            {
                socket?.Dispose();
            }
        }

        throw new SocketException((int)error);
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

    private static void Connect(Socket socket, IPEndPoint to, TimeSpan timeout, AttemptTimer timer)
    {
        socket.NoDelay = true;
        socket.Blocking = false;
        var started = Stopwatch.GetTimestamp();
        try
        {
            socket.Connect(to);
        }
        catch (SocketException begun) when (begun.SocketErrorCode is SocketError.WouldBlock or SocketError.InProgress)
        {
            // Wait until the connection is made or has failed. Windows signals a failure by SelectError, and other
            // systems by SelectWrite. The socket's error code then tells which it was.
            while (
                !socket.Poll(AttemptTimer.Period, SelectMode.SelectWrite)
                && !socket.Poll(TimeSpan.Zero, SelectMode.SelectError)
            )
            {
                timer.Tick();
                timer.Token.ThrowIfCancellationRequested();
                if (Stopwatch.GetElapsedTime(started) > Timeouts.Of(timeout))
                {
                    throw new SocketException((int)SocketError.TimedOut);
                }
            }

            if (socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.Error) is int error and not 0)
            {
                throw new SocketException(error);
            }
        }

        Transport.Configure(socket);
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
