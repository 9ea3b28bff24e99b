namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The queue of rows that another replica has missed, for <see cref="HandOff"/>. It holds only their keys, so a row
/// that is written a thousand times is one hint. It is only in memory: a comparison repairs what a crash loses, or what
/// does not fit. Thread-safe.
/// </summary>
/// <param name="mostBytes">The memory limit.</param>
internal sealed class Hints(long mostBytes = 16 << 20)
{
    /// <summary>The approximate memory of a hint, apart from its key.</summary>
    private const int Overhead = 56;

    private readonly Lock _gate = new();
    private readonly HashSet<byte[]> _places = new(PlaceComparer.Instance);
    private readonly Queue<byte[]> _order = new();
    private long _bytes;
    private int _taken;

    /// <summary>The number of hints, including those in flight.</summary>
    public int Count
    {
        get
        {
            lock (_gate)
            {
                return _places.Count + _taken;
            }
        }
    }

    /// <summary>Adds a hint for a row.</summary>
    /// <returns>False when there are too many already.</returns>
    public bool Add(byte[] place)
    {
        lock (_gate)
        {
            if (_bytes < mostBytes && _places.Add(place))
            {
                _bytes += Overhead + place.Length;
                _order.Enqueue(place);
            }

            return _places.Contains(place);
        }
    }

    /// <summary>
    /// Removes the oldest hints. Call it before reading their rows, so that a write that is missed meanwhile becomes a
    /// new hint.
    /// </summary>
    public List<byte[]> Take(int most)
    {
        lock (_gate)
        {
            var taken = new List<byte[]>();
            while (taken.Count < most && _order.TryDequeue(out var place))
            {
                _places.Remove(place);
                _bytes -= Overhead + place.Length;
                taken.Add(place);
            }

            _taken = taken.Count;
            return taken;
        }
    }

    /// <summary>Ends a delivery, and puts back the hints that were not delivered.</summary>
    /// <returns>False if one did not fit.</returns>
    public bool Return(List<byte[]> left)
    {
        lock (_gate)
        {
            _taken = 0;
            return left.TrueForAll(Add);
        }
    }
}
