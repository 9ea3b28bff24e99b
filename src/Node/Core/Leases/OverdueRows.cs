using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Core.Leases;

/// <summary>
/// Keeps requests from seeing rows that are past their <see cref="RowDeadlines"/> but not deleted yet, as after an
/// outage. A read leaves them out, a renewal fails, and a write waits until the leader has deleted them. Thread-safe.
/// </summary>
/// <remarks>
/// A working leader deletes a row within milliseconds, and that commit is the moment at which it expires for everybody.
/// So this class steps in only when a deletion is late. Times are in microseconds since 1970.
/// </remarks>
internal sealed class OverdueRows(IConsensus consensus, IStateMachine store)
{
    /// <summary>
    /// How far the cluster's time may differ between nodes. Reads wait this much longer than writes, so a row that one
    /// node has hidden can't be renewed or meet a condition at the leader.
    /// </summary>
    private const long Delay = 250 * TimeSpan.MicrosecondsPerMillisecond;

    /// <summary>How far one search looks ahead. Leases that ended early have left tombstones at later times.</summary>
    private const long Horizon = TimeSpan.MicrosecondsPerSecond;

    private volatile Search _last = new(Index: -1, Time: 0, NoneBefore: 0);

    /// <summary>False if <see cref="MayAffect"/> is false for every transaction. It reads nothing.</summary>
    public bool MayAffectAny => consensus.HasBacklog || Passed >= _last.BoundAt(store.Applied.Index);

    /// <summary>The deadlines up to this time have certainly passed, whichever node's clock has set them.</summary>
    public long Passed => consensus.UnixNow - Delay;

    /// <summary>Makes a view leave out the overdue rows, and returns it. A failure disposes of it.</summary>
    public IRowReader HideIn(IRowReader view)
    {
        try
        {
            // Without a leader no deletion is on its way.
            var time = consensus.Leadership.Leader is null ? consensus.UnixNow : Passed - Delay;
            if (HasAny(view, time))
            {
                view.HideExpired(time);
            }

            return view;
        }
        catch
        {
            view.Dispose();
            throw;
        }
    }

    /// <summary>Whether a lease is too late for its first renewal.</summary>
    public bool Has(IRowReader view, long id) =>
        Passed is var time && HasAny(view, time) && RowDeadlines.Of(view, id)?.Time <= time;

    /// <summary>On the leader: whether a transaction needs <see cref="LeaseService.EndOverdueAsync"/> first.</summary>
    public bool MayAffect(ReadOnlyMemory<byte> transaction) =>
        MayAffectAny && (consensus.HasBacklog || MetBy(transaction.Span).Count > 0);

    /// <summary>The overdue leases whose rows a transaction may read or write.</summary>
    public HashSet<RowDeadline> MetBy(ReadOnlySpan<byte> transaction)
    {
        using var view = store.Read();
        var time = Passed;

        // A follower of a later release may forward a format that this code can't read, and that the proposer rejects.
        return HasAny(view, time) && EntryCodec.FormatOf(transaction) <= EntryCodec.Format
            ? OverdueLeases.MetBy(view, transaction, time)
            : [];
    }

    private bool HasAny(IRowReader view, long time)
    {
        var bound = _last.BoundAt(view.Position.Index);
        if (time < bound)
        {
            return false;
        }

        var first = RowDeadlines
            .Until(view, time + Horizon, from: bound)
            .Select(static deadline => deadline.Time)
            .FirstOrDefault(time + Horizon);
        _last = new Search(view.Position.Index, view.Position.Time, NoneBefore: first);
        return first <= time;
    }

    /// <summary>The result of a search in the view at a log index and its time.</summary>
    private sealed record Search(long Index, long Time, long NoneBefore)
    {
        /// <summary>A time before which a view has no deadline. An entry adds only deadlines after its time.</summary>
        public long BoundAt(long index) =>
            index == Index ? NoneBefore
            : index > Index ? Math.Min(NoneBefore, Time)
            : 0;
    }
}
