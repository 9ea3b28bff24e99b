using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Voting;

/// <summary>
/// The long fsyncs that one voter has recently reported. They show how uneven its disk is, which a median hides. A
/// voter repeats its query at each tick of such an fsync, with the time that it has waited so far.
/// </summary>
/// <param name="memory">How long a report is kept.</param>
internal sealed class LongSyncs(TimeSpan memory)
{
    private readonly List<(TimeSpan At, TimeSpan Waited, bool IsStall)> _syncs = [];

    public void Record(in DiskQuery query, TimeSpan now)
    {
        _syncs.RemoveAll(sync => now - sync.At > memory);
        if (_syncs is [.., var last] && query.Waited > last.Waited)
        {
            _syncs[^1] = last with { At = now, Waited = query.Waited };
        }
        else if (query.Waited > TimeSpan.Zero)
        {
            _syncs.Add((now, query.Waited, IsStall: false));
        }

        if (query.Health == DiskHealth.Stalled && _syncs.Count > 0)
        {
            _syncs[^1] = _syncs[^1] with { IsStall = true };
        }
    }

    /// <summary>The longest since a time; zero for none. A single stall is a fault, not unevenness.</summary>
    public TimeSpan LongestSince(TimeSpan since)
    {
        var recent = _syncs.FindAll(sync => sync.At >= since);
        var stallsRecur = recent.Count(static sync => sync.IsStall) > 1;
        return recent.Where(sync => stallsRecur || !sync.IsStall).Select(sync => sync.Waited).DefaultIfEmpty().Max();
    }
}
