using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace RaftCluster.Chaos.Network;

/// <summary>
/// One proxied connection. Each side's data reaches the other in order, subject to the network conditions.
/// </summary>
/// <param name="caller">The side that opened it.</param>
/// <param name="target">Where the other side listens.</param>
/// <param name="there">The path from the caller.</param>
/// <param name="back">The path to the caller.</param>
internal sealed class Passage(Socket caller, IPEndPoint target, Direction there, Direction back) : IDisposable
{
    private const int ChunkBytes = 64 << 10;
    private const int MostChunks = 32;

    /// <summary>
    /// Gives the receiver time to read late data before it learns that the sender is gone. Otherwise it might discard
    /// the data.
    /// </summary>
    private static readonly TimeSpan _toBeRead = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _end = new();
    private readonly Lock _lock = new();
    private Socket? _called;
    private TaskCompletionSource? _held;
    private bool _isLate;
    private long _heldBytes;
    private long _lateBytes;

    /// <summary>How many bytes arrived after they had been held.</summary>
    public long LateBytes => Interlocked.Read(ref _lateBytes);

    /// <summary>
    /// How many bytes the caller sent while they were held back, whether they arrived later or the receiver had closed
    /// first.
    /// </summary>
    public long HeldBytes => Interlocked.Read(ref _heldBytes);

    /// <summary>Holds back the caller's further data, even if the caller exits.</summary>
    /// <returns>Whether it was not kept back already.</returns>
    public bool Hold()
    {
        lock (_lock)
        {
            if (_isLate)
            {
                return false;
            }

            (_isLate, _held) = (true, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
            return true;
        }
    }

    /// <summary>Delivers the data that was held back.</summary>
    public void LetGo()
    {
        lock (_lock)
        {
            _held?.TrySetResult();
        }
    }

    /// <summary>Relays data until either side closes.</summary>
    public async Task CarryAsync()
    {
        var called = _called = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)
        {
            NoDelay = true,
        };
        caller.NoDelay = true;
        try
        {
            // Nothing is opened over a cut path, in whichever direction.
            await there.OpenAsync(_end.Token);
            await back.OpenAsync(_end.Token);
            await called.ConnectAsync(target, _end.Token);
            await Task.WhenAll(CarryAsync(caller, called, there, back), CarryAsync(called, caller, back, there));
        }
        catch (Exception over) when (over is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            // The target is down, or the connection was reset.
        }
        finally
        {
            Reset();
        }
    }

    /// <inheritdoc/>
    public void Dispose() => Reset();

    /// <summary>Breaks it: both sides get a reset.</summary>
    public void Reset()
    {
        _end.Cancel();
        Abort(caller);
        Abort(_called);
    }

    private async Task CarryAsync(Socket from, Socket to, Direction way, Direction otherWay)
    {
        var chunks = Channel.CreateBounded<(byte[] Bytes, long Due)>(MostChunks);
        var taking = TakeAsync(from, way, chunks.Writer);
        try
        {
            await GiveAsync(to, way, chunks.Reader);
        }
        catch (SocketException)
        {
            // The receiver is gone. The sender learns that over the return path.
            await otherWay.OpenAsync(_end.Token);
        }
        finally
        {
            // One side's end of stream has arrived, so the connection is finished.
            await _end.CancelAsync();
            await taking;
        }
    }

    private async Task TakeAsync(Socket from, Direction way, ChannelWriter<(byte[] Bytes, long Due)> chunks)
    {
        var (buffer, chance) = (new byte[ChunkBytes], new Random());
        try
        {
            while (
                await from.ReceiveAsync(buffer.AsMemory(0, Math.Min(ChunkBytes, way.BytesATurn)), _end.Token)
                    is var read
                        and > 0
            )
            {
                Interlocked.Add(ref _heldBytes, way == there && Held() is { IsCompleted: false } ? read : 0);
                var (leaves, arrives) = way.Send(read, chance);
                await chunks.WriteAsync((buffer[..read], arrives), _end.Token);
                await WaitUntilAsync(leaves);
            }
        }
        catch (Exception over) when (over is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            // A reset also ends the stream.
        }
        finally
        {
            chunks.Complete();
        }
    }

    private async Task GiveAsync(Socket to, Direction way, ChannelReader<(byte[] Bytes, long Due)> chunks)
    {
        await foreach (var (bytes, due) in chunks.ReadAllAsync(_end.Token))
        {
            await WaitUntilAsync(due);
            await way.OpenAsync(_end.Token);
            if (way == there && Held() is { } held)
            {
                await held.WaitAsync(_end.Token);
                Interlocked.Add(ref _lateBytes, bytes.Length);
            }

            for (var rest = bytes.AsMemory(); !rest.IsEmpty; )
            {
                rest = rest[await to.SendAsync(rest, _end.Token)..];
            }
        }

        await way.OpenAsync(_end.Token);
        if (way == there && Held() is { } last)
        {
            await last.WaitAsync(_end.Token);
            await Task.Delay(_toBeRead, _end.Token);
        }
    }

    private async Task WaitUntilAsync(long timestamp)
    {
        // Loop, because a timer may fire a few milliseconds early.
        while (Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), timestamp) is { Ticks: > 0 } left)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(Math.Ceiling(left.TotalMilliseconds)), _end.Token);
        }
    }

    private Task? Held()
    {
        lock (_lock)
        {
            return _held?.Task;
        }
    }

    private static void Abort(Socket? socket)
    {
        if (socket is not null)
        {
            socket.Close(0);
        }
    }
}
