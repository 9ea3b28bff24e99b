using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Leaderless;

/// <summary>This node's part when the leader wants to give it a vote or take its vote: it is filled first, or delivers first.</summary>
internal sealed class Transition(CopyParts parts, AntiEntropy entropy)
{
    /// <summary>The leader has given up if it has not asked for so long.</summary>
    private static readonly TimeSpan _timeLimit = TimeSpan.FromHours(1);

    private readonly Lock _gate = new();
    private volatile Wish? _wish;

    /// <summary>Whether the leader waits to change this node's vote.</summary>
    public bool IsWanted(CopyHolders all) =>
        _wish is { } wish && wish.Configuration == all.Configuration && parts.Time.GetElapsedTime(wish.AskedAt) < _timeLimit;

    /// <summary>Begins the work, unless it is begun.</summary>
    /// <returns>Whether it is done.</returns>
    public bool Prepare(CopyHolders all)
    {
        lock (_gate)
        {
            if (!IsWanted(all))
            {
                // Writes see the wish before the moment from which comparisons count.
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

    /// <summary>A write is on this disk alone, so the node must deliver again.</summary>
    public void Reset()
    {
        lock (_gate)
        {
            _wish = null;
        }
    }

    private sealed record Wish(long Configuration, long Since, long AskedAt);
}
