using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Prepares this node's replica for a change of its vote, at the leader's request. Before it gains a vote, it must
/// fetch the rows from a majority. Before it loses one, it must deliver its rows to a majority.
/// </summary>
internal sealed class Transition(CopyParts parts, AntiEntropy entropy)
{
    /// <summary>
    /// The leader is assumed to have abandoned the change if it has not repeated its request for this long.
    /// </summary>
    private static readonly TimeSpan _timeLimit = TimeSpan.FromHours(1);

    private readonly Lock _gate = new();
    private volatile Wish? _wish;

    /// <summary>Whether the leader is waiting to change this node's vote.</summary>
    public bool IsWanted(CopyHolders all) =>
        _wish is { } wish && wish.Configuration == all.Configuration && parts.Time.GetElapsedTime(wish.AskedAt) < _timeLimit;

    /// <summary>Starts the preparation, unless it has started.</summary>
    /// <returns>Whether it is done.</returns>
    public bool Prepare(CopyHolders all)
    {
        lock (_gate)
        {
            if (!IsWanted(all))
            {
                // Publish the change first, so that writes see it before the moment from which comparisons count.
                _wish = new Wish(all.Configuration, long.MaxValue, parts.Time.GetTimestamp());
                _wish = _wish with { Since = parts.Time.GetTimestamp() };
                foreach (var node in all.Others)
                {
                    entropy.Demand(node);
                }
            }

            _wish = _wish! with { AskedAt = parts.Time.GetTimestamp() };
            return all.Own < 0 ? entropy.IsSettled(all) : entropy.HasDelivered(all, _wish.Since);
        }
    }

    /// <summary>Called when a write is only on this disk, so that the node must deliver its rows again.</summary>
    public void Reset()
    {
        lock (_gate)
        {
            _wish = null;
        }
    }

    private sealed record Wish(long Configuration, long Since, long AskedAt);
}
