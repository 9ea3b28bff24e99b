using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The queue of rows that another replica has missed, for <see cref="HintedHandoff"/>. It holds only their keys, so a
/// row that is written a thousand times is one hint. It is only in memory: a comparison repairs what a crash loses, or
/// what does not fit. Thread-safe.
/// </summary>
internal sealed class Hints(long maxBytes = 16 << 20)
{
    /// <summary>The approximate memory of a hint, apart from its key.</summary>
    private const int OverheadBytes = 56;

    private readonly Lock _gate = new();
    private readonly HashSet<byte[]> _keys = new(KeysByBytes.Instance);
    private readonly Queue<byte[]> _order = new();
    private long _bytes;

    // How many hints Take has removed for the delivery that is running. Only one runs at a time.
    private int _inFlight;

    public int Count
    {
        get
        {
            lock (_gate)
            {
                return _keys.Count + _inFlight;
            }
        }
    }

    /// <summary>Adds a hint for a row.</summary>
    /// <returns>Whether the row has a hint now; false if the memory limit is reached.</returns>
    public bool Add(byte[] storageKey)
    {
        lock (_gate)
        {
            if (_bytes < maxBytes && _keys.Add(storageKey))
            {
                _bytes += OverheadBytes + storageKey.Length;
                _order.Enqueue(storageKey);
            }

            return _keys.Contains(storageKey);
        }
    }

    /// <summary>
    /// Removes the oldest hints. Call it before reading their rows, so that a write that is missed meanwhile becomes a
    /// new hint.
    /// </summary>
    public List<byte[]> Take(int maxCount)
    {
        lock (_gate)
        {
            var taken = new List<byte[]>();
            while (taken.Count < maxCount && _order.TryDequeue(out var storageKey))
            {
                _keys.Remove(storageKey);
                _bytes -= OverheadBytes + storageKey.Length;
                taken.Add(storageKey);
            }

            _inFlight = taken.Count;
            return taken;
        }
    }

    /// <summary>Ends a delivery, and puts back the hints that were not delivered.</summary>
    /// <returns>False if one did not fit.</returns>
    public bool Return(List<byte[]> undelivered)
    {
        lock (_gate)
        {
            _inFlight = 0;
            return undelivered.TrueForAll(Add);
        }
    }
}
