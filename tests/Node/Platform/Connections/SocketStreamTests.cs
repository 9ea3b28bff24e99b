using System.Net;
using System.Net.Sockets;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Tests.Node.Platform.Connections;

/// <summary>A connection with its own thread, against an ordinary socket at the other end.</summary>
public sealed class SocketStreamTests : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);

    // Never disposed, because the threads outlive the test.
#pragma warning disable CA2213
    private readonly SemaphoreSlim _threads = new(initialCount: 2);
#pragma warning restore CA2213

    public SocketStreamTests() => _listener.Start();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _listener.Dispose();

    [Fact]
    public async Task Bytes_beyond_the_socket_buffers_arrive_whole_both_ways()
    {
        var (own, other) = await ConnectAsync();
        await using var _ = own;
        await using var closing = other;
        var (sent, received) = (new byte[24 << 20], new byte[24 << 20]);
        new Random(1).NextBytes(sent);

        foreach (var (from, to) in new (Stream, Stream)[] { (own, other), (other, own) })
        {
            Array.Clear(received);
            var sending = from.WriteAsync(sent, Cancellation);
            await to.ReadExactlyAsync(received, Cancellation);
            await sending;
            Assert.True(sent.AsSpan().SequenceEqual(received));
        }
    }

    [Fact]
    public async Task Cancelled_read_loses_no_bytes()
    {
        var (own, other) = await ConnectAsync();
        await using var _ = own;
        await using var closing = other;
        using var cancelling = new CancellationTokenSource();
        var buffer = new byte[8];
        var cancelled = own.ReadAsync(buffer, cancelling.Token).AsTask();

        await cancelling.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        await other.WriteAsync("x"u8.ToArray(), Cancellation);

        Assert.Equal((1, (byte)'x'), (await own.ReadAsync(buffer, Cancellation), buffer[0]));
    }

    [Fact]
    public async Task End_is_reported_while_no_read_waits()
    {
        var (own, other) = await ConnectAsync();
        await using var _ = own;

        await other.DisposeAsync();

        await _ended.Task.WaitAsync(Cancellation);
        Assert.Equal(0, await own.ReadAsync(new byte[1], Cancellation));
    }

    [Fact]
    public async Task Closing_ends_a_waiting_send_and_a_waiting_read()
    {
        var (own, other) = await ConnectAsync();
        await using var closing = other;
        var sending = own.WriteAsync(new byte[64 << 20], Cancellation).AsTask();
        var reading = own.ReadExactlyAsync(new byte[1], Cancellation).AsTask();

        await own.DisposeAsync();

        await Assert.ThrowsAnyAsync<IOException>(() => sending);
        await Assert.ThrowsAnyAsync<IOException>(() => reading);
    }

    [Fact]
    public async Task Blocked_reader_delays_no_other_connection()
    {
        var (blocked, other) = await ConnectAsync();
        var (free, its) = await ConnectAsync();
        await using Stream first = blocked,
            second = other,
            third = free,
            fourth = its;
        var blocking = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var released = new ManualResetEventSlim();
        var reader = blocked
            .ReadAsync(new byte[8], Cancellation)
            .AsTask()
            .ContinueWith(
                _ =>
                {
                    blocking.SetResult(Thread.CurrentThread.IsThreadPoolThread);
                    released.Wait(Cancellation);
                },
                Cancellation,
                TaskContinuationOptions.ExecuteSynchronously,
                TaskScheduler.Default
            );
        await other.WriteAsync(new byte[1], Cancellation);
        Assert.False(await blocking.Task);

        await its.WriteAsync(new byte[1], Cancellation);

        Assert.Equal(1, await free.ReadAsync(new byte[8], Cancellation));
        released.Set();
        await reader;
    }

    [Fact]
    public async Task Threads_are_limited_and_returned_when_a_connection_ends()
    {
        var (first, other) = await ConnectAsync();
        var (second, its) = await ConnectAsync();
        await using Stream kept = second,
            closing = other,
            closingToo = its;
        var (refused, waiting) = await TryConnectAsync();
        await waiting.DisposeAsync();
        Assert.Null(refused);

        await first.DisposeAsync();

        await Eventually.HoldsAsync("its thread has ended", () => _threads.CurrentCount == 1);
    }

    private async Task<(SocketStream Own, NetworkStream Other)> ConnectAsync()
    {
        var (own, other) = await TryConnectAsync();
        return (own!, other);
    }

    private async Task<(SocketStream? Own, NetworkStream Other)> TryConnectAsync()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "only on Linux do connections get threads");
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(_listener.LocalEndpoint, Cancellation);
        var other = new NetworkStream(socket, ownsSocket: true);
        var accepted = await _listener.AcceptSocketAsync(Cancellation);
        return (SocketStream.TryStart(accepted, _threads, () => _ended.TrySetResult()), other);
    }
}
