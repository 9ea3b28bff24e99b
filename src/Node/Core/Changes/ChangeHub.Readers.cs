using System.Collections.Concurrent;
using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Core.Changes;

/// <summary>
/// The hub passes the node's applied changes on to the readers of the change feed. This part only counts those readers:
/// for the limit on their number (<c>Limits.Readers</c>), and for the metrics.
/// </summary>
internal sealed partial class ChangeHub
{
    // Used as a set: the values mean nothing.
    private readonly ConcurrentDictionary<Feed, byte> _feeds = new();
    private int _readers;

    /// <summary>How many readers <see cref="TryEnter"/> has admitted, including those that lag behind.</summary>
    public int Readers => Volatile.Read(ref _readers);

    /// <summary>The open feeds, including those that lag behind, for the metrics.</summary>
    public IEnumerable<Feed> Feeds => _feeds.Keys;

    /// <summary>Readers that were closed since they did not keep up.</summary>
    public Tally ClosedSlow { get; } = new();

    /// <summary>Readers that were closed since what they needed was dropped from the history.</summary>
    public Tally ClosedCompacted { get; } = new();

    /// <summary>Readers that were closed since the node stops.</summary>
    public Tally ClosedStopping { get; } = new();

    /// <summary>Readers that were closed because their token is no longer valid.</summary>
    public Tally ClosedRejected { get; } = new();

    /// <summary>Lists a feed in <see cref="Feeds"/>. This does not count against the limit of readers.</summary>
    public void Add(Feed feed) => _feeds.TryAdd(feed, 0);

    public void Remove(Feed feed) => _feeds.TryRemove(feed, out _);

    /// <summary>
    /// Admits a reader; false if the limit is reached. On success the caller must call <see cref="Leave"/>.
    /// </summary>
    public bool TryEnter()
    {
        if (Interlocked.Increment(ref _readers) <= Limits.Readers)
        {
            return true;
        }

        Leave();
        return false;
    }

    public void Leave() => Interlocked.Decrement(ref _readers);
}
