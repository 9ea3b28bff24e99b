using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Rpc;

namespace RaftCluster.Node.Features.Etcd.Wire;

/// <summary>Counts the rows of one etcd response as it grows, and reserves their memory. Not thread-safe.</summary>
/// <remarks>
/// A handler calls <see cref="Charge"/> for each row. If other responses hold the memory, the handler gives up its
/// half-built response, because two that wait for each other's memory would never finish. The server then waits with
/// <see cref="TryWaitAsync"/>, and runs the handler again with that memory reserved.
/// </remarks>
/// <param name="isJson">Whether the response is JSON, for etcd's HTTP gateway.</param>
internal sealed class ResponseMeter(Reservation memory, bool isJson)
{
    /// <summary>A response up to this size reserves nothing.</summary>
    public const int Small = ResponseSlice.UnchargedBytes;

    /// <summary>What the objects of a row cost besides its key and value.</summary>
    public const int RowCost = 160;

    /// <summary>The reservation of a long response grows in steps of this size, rather than for each row.</summary>
    private const int Step = 256 << 10;

    /// <summary>
    /// How many times its size a response takes in memory: as rows and as bytes to send, and for the gateway also as
    /// base64 in UTF-16.
    /// </summary>
    private readonly int _memoryFactor = isJson ? 8 : 2;

    // The size of the response so far, without the memory factor.
    private long _charged;

    // The reservation that was last requested, whether or not it was granted.
    private long _requested;

    // The largest reservation that this caller can ever get; 0 until it is first needed.
    private long _largest;

    private int _waitCount;

    public bool HasReservation => memory.Amount > 0;

    /// <summary>Whether the last attempt to reserve failed only because other responses hold the memory.</summary>
    public bool LacksMemory { get; private set; }

    /// <summary>The number of bytes that a row is charged.</summary>
    public static long SizeOf(KeyValue row) => RowCost + row.Key.Length + row.Value.Length;

    /// <summary>Counts bytes that the response is about to keep.</summary>
    /// <returns>The rejection; null if the bytes are granted.</returns>
    public EtcdStatus? Charge(long bytes)
    {
        var size = _charged + bytes;
        if (size > Small && size * _memoryFactor > memory.Amount && Reserve(size) is { } rejection)
        {
            return rejection;
        }

        _charged = size;
        return null;
    }

    /// <summary>Resets the count, and keeps the reservation for what comes next.</summary>
    public void Restart() => _charged = 0;

    /// <summary>
    /// Resets the count, for a response that will be sent in chunks of <paramref name="size"/> bytes instead. It
    /// releases the memory. But a call that had to wait for its memory keeps enough for a chunk, or it could lose its
    /// turn again.
    /// </summary>
    public void RestartWithin(long size)
    {
        var hasWaited = _waitCount > 0;
        memory.Resize(hasWaited ? Math.Min(memory.Amount, (size * _memoryFactor) + Step) : 0);
        _charged = 0;
    }

    /// <summary>
    /// Releases the memory, and waits for the amount that was rejected. The full size of the response is not known, so
    /// the next run may be rejected further on. To bound the number of runs, the third and later waits ask for twice
    /// the amount.
    /// </summary>
    /// <returns>False if it got none in time.</returns>
    public ValueTask<bool> TryWaitAsync(TimeSpan timeout, TimeProvider time, CancellationToken stop)
    {
        _waitCount++;
        var amount = _waitCount > 2 ? Math.Max(_requested, Math.Min(2 * _requested, _largest)) : _requested;
        LacksMemory = false;
        Release();
        return memory.TryResizeAsync(amount, timeout, time, stop);
    }

    /// <summary>Releases the memory, and waits for the amount that was last rejected.</summary>
    public ValueTask WaitAsync(CancellationToken stop)
    {
        Release();
        return memory.ResizeAsync(_requested, stop);
    }

    public void Release()
    {
        memory.Dispose();
        _charged = 0;
    }

    /// <summary>
    /// Grows the reservation for a response of this size. Returns the rejection; null if it is granted.
    /// </summary>
    private EtcdStatus? Reserve(long size)
    {
        // The budget keeps a part free for reservations up to MaxSmallSize. A short response reserves just that much,
        // without the memory factor, so that large responses never crowd it out.
        if (size <= MemoryBudget.MaxSmallSize)
        {
            _requested = MemoryBudget.MaxSmallSize;
            return memory.Amount >= _requested ? null : ReserveRequested();
        }

        if (_largest == 0)
        {
            _largest = memory.Pool.LargestFor(memory.Owner);
        }

        if (size * _memoryFactor > _largest)
        {
            return new EtcdStatus(
                StatusCode.ResourceExhausted,
                $"raftcluster: the response would have more than {ByteSize.Format(_largest / _memoryFactor)}, which "
                    + "is all that this node's memory allows for one response: request less data at once"
            );
        }

        _requested = Math.Min((size * _memoryFactor) + Step, _largest);
        return ReserveRequested();
    }

    private EtcdStatus? ReserveRequested()
    {
        LacksMemory = !memory.TryResize(_requested);
        return LacksMemory ? EtcdStatus.TooManyRequests : null;
    }
}
