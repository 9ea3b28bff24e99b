using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Api;

/// <summary>
/// Keeps the first rows of a sort, out of any number that are offered in any order. It holds only their places. If
/// those take too much memory, it keeps fewer, but never leaves a gap: every dropped row comes after all that are kept.
/// </summary>
/// <param name="limit">The maximum number of rows.</param>
/// <param name="memory">Grows with the page. Its owner releases it.</param>
internal sealed class SortedPage(long limit, bool descending, Reservation memory)
{
    public const int MaxBytes = 8 << 20;

    /// <summary>What a place takes besides its bytes: the header of its array, and its slots in the heap.</summary>
    private const int BytesPerPlace = 64;

    private const int ReservationStep = 32 << 10;

    private static readonly Comparer<byte[]> _lowestFirst = Comparer<byte[]>.Create(
        static (one, other) => Compare(one, other, descending: false)
    );
    private static readonly Comparer<byte[]> _highestFirst = Comparer<byte[]>.Create(
        static (one, other) => Compare(one, other, descending: true)
    );

    // The last row in the order is on top.
    private readonly PriorityQueue<int, byte[]> _heap = new(descending ? _lowestFirst : _highestFirst);

    private byte[]? _firstDropped;
    private long _bytes;

    /// <summary>Whether a row was dropped, so that another page follows.</summary>
    public bool HasMore => _firstDropped is not null;

    /// <summary>Whether the node's memory has kept the page below <see cref="MaxBytes"/>.</summary>
    public bool LacksMemory { get; private set; }

    /// <summary>The last of the rows that are kept. There is one as soon as a row was offered.</summary>
    public SortPlace Last =>
        _heap.TryPeek(out var valueLength, out var bytes) ? new SortPlace(bytes, valueLength) : default;

    public static int Compare(byte[] one, byte[] other, bool descending) =>
        descending ? other.AsSpan().SequenceCompareTo(one) : one.AsSpan().SequenceCompareTo(other);

    /// <returns>Whether the row is kept, for now.</returns>
    public bool Offer(SortPlace place)
    {
        if (!PrecedesDropped(place))
        {
            return false;
        }

        _heap.Enqueue(place.ValueLength, place.Bytes);
        _bytes += place.Bytes.Length + BytesPerPlace;

        // A page needs one row to make progress, however long its value is.
        while (_heap.Count > limit || (_heap.Count > 1 && !TryReserve()))
        {
            _ = _heap.TryDequeue(out _, out _firstDropped);
            _bytes -= _firstDropped!.Length + BytesPerPlace;
        }

        if (!TryReserve())
        {
            memory.Resize(_bytes);
        }

        return PrecedesDropped(place);
    }

    /// <summary>Removes the rows, and returns them with the first on top.</summary>
    public Stack<SortPlace> Drain()
    {
        var places = new Stack<SortPlace>(_heap.Count);
        while (_heap.TryDequeue(out var valueLength, out var bytes))
        {
            places.Push(new SortPlace(bytes, valueLength));
        }

        return places;
    }

    private bool PrecedesDropped(SortPlace place) =>
        _firstDropped is null || Compare(place.Bytes, _firstDropped, descending) < 0;

    private bool TryReserve()
    {
        if (_bytes <= Math.Max(memory.Amount, ResponseSlice.UnchargedBytes))
        {
            return true;
        }

        if (_bytes > MaxBytes)
        {
            return false;
        }

        // A sort keeps this memory while it waits for that of its response, so sorts must leave half of the pool.
        var amount = Math.Min(MaxBytes, _bytes + ReservationStep);
        var isGranted =
            memory.Pool.Used + amount - memory.Amount <= memory.Pool.Maximum / 2 && memory.TryResize(amount);
        LacksMemory |= !isGranted;
        return isGranted;
    }
}

/// <summary>A row's place in a sort: its encoded value, and then its key. Places compare as their bytes do.</summary>
internal readonly record struct SortPlace(byte[] Bytes, int ValueLength)
{
    public ReadOnlySpan<byte> Value => Bytes.AsSpan(0, ValueLength);

    public ReadOnlyMemory<byte> Key => Bytes.AsMemory(ValueLength);
}
