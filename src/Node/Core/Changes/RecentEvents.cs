using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// A ring buffer of the newest revisions' rendered events, shared by all readers. It is bounded in bytes and in number,
/// so that no reader can make a node retain more. An event is rendered, that is, serialized, once for all. A revision
/// may have <see cref="CachedChanges"/> too. Thread-safe.
/// </summary>
/// <param name="maxBytes">The maximum bytes of events. The newest event is kept whatever its size.</param>
internal sealed class RecentEvents(long maxBytes)
{
    private const int MaxRevisions = 1 << 16;

    private readonly Lock _gate = new();
    private readonly RenderedEvent?[] _events = new RenderedEvent?[MaxRevisions];
    private readonly CachedChanges?[] _changes = new CachedChanges?[MaxRevisions];

    // The buffer has the revisions from _first up to, but not including, _next.
    private long _first = 1;
    private long _next = 1;
    private long _bytes;

    /// <summary>Adds the next revision.</summary>
    /// <param name="revision">One more than the last.</param>
    /// <param name="rendered">Its event; null when no reader wants anything of it.</param>
    public void Add(long revision, RenderedEvent? rendered, CachedChanges? changes = null)
    {
        lock (_gate)
        {
            Invariant.Holds(revision == _next, "revisions come in order, each once");
            if (_next - _first == MaxRevisions)
            {
                RemoveFirst();
            }

            _events[revision % MaxRevisions] = rendered;
            _changes[revision % MaxRevisions] = changes;
            _next++;
            _bytes += (rendered?.Length ?? 0) + (changes?.Length ?? 0);
            while (_bytes > maxBytes && _first < _next - 1)
            {
                RemoveFirst();
            }
        }
    }

    /// <summary>Clears the buffer, and continues with a revision.</summary>
    public void Restart(long next)
    {
        lock (_gate)
        {
            Array.Clear(_events);
            Array.Clear(_changes);
            _first = next;
            _next = next;
            _bytes = 0;
        }
    }

    /// <summary>Finds a revision that was added.</summary>
    /// <param name="rendered">Its event; null when none of the readers at that time wanted anything of it.</param>
    /// <returns>Whether it is still in the buffer.</returns>
    public bool TryGet(long revision, out RenderedEvent? rendered) => TryGet(_events, revision, out rendered);

    /// <summary>The same for a revision's changes, which are null if they were not cached.</summary>
    public bool TryGetChanges(long revision, out CachedChanges? changes) => TryGet(_changes, revision, out changes);

    private bool TryGet<T>(T?[] ring, long revision, out T? found)
        where T : class
    {
        lock (_gate)
        {
            var isCached = revision >= _first && revision < _next;
            found = isCached ? ring[revision % MaxRevisions] : null;
            return isCached;
        }
    }

    private void RemoveFirst()
    {
        var oldest = _first++ % MaxRevisions;
        _bytes -= (_events[oldest]?.Length ?? 0) + (_changes[oldest]?.Length ?? 0);
        _events[oldest] = null;
        _changes[oldest] = null;
    }
}
