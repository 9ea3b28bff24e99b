using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The range of revisions that a node retains, and the time of the oldest retained change.</summary>
/// <param name="Skipped">How many of those a restore has skipped.</param>
internal readonly record struct RetainedHistory(long Oldest, long Newest, DateTimeOffset? OldestAt, long Skipped)
{
    public static RetainedHistory Of(NodeServices node)
    {
        using var rows = node.Store.Read();
        return Of(rows);
    }

    public static RetainedHistory Of(IRowReader rows)
    {
        using var changes = rows.Changes(new ChangePosition(rows.OldestRevision, 0));
        var (oldest, newest) = (rows.OldestRevision, rows.Position.Revision);
        return new(
            oldest,
            newest,
            changes.NextTransaction() ? UnixTime.FromMicroseconds(changes.Time) : null,
            Skipped: newest - oldest - rows.Gaps.Count(oldest, newest)
        );
    }

    /// <summary>Only the oldest revision, which needs no read of the change log.</summary>
    public static long OldestRevision(NodeServices node)
    {
        using var view = node.Store.Read();
        return view.OldestRevision;
    }
}
