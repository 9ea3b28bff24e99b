using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>The part of a read that the read gate and the history check need: the revision to read at.</summary>
internal class RowsQuery
{
    /// <summary>The revision to read at; null for the newest.</summary>
    public long? Revision { get; init; }

    /// <summary>What <see cref="Revision"/> was called in the request.</summary>
    public string RevisionField { get; init; } = "rev";

    /// <summary>The revision to read at in this view.</summary>
    public long RevisionIn(IRowReader view) => Revision ?? view.Position.Revision;

    /// <summary>The size of a table; null when reading at an earlier revision, for which no size is recorded.</summary>
    public TableSize? SizeIn(IRowReader view, string table) =>
        RevisionIn(view) == view.Position.Revision ? view.SizeOf(table) : null;

    /// <summary>Rejects a revision whose history was dropped, or that a restore has skipped.</summary>
    public Problem? CheckHistory(IRowReader view)
    {
        if (Revision is not { } revision)
        {
            return null;
        }

        if (revision >= view.OldestRevision)
        {
            return view.Gaps.Find(revision) is { } gap ? Skipped(view, revision, gap, RevisionField) : null;
        }

        return new Problem(
            ProblemCode.Compacted,
            $"revision {revision} was compacted; the oldest that can be read is {view.OldestRevision}",
            RevisionField
        )
        {
            OldestRevision = view.OldestRevision,
            Revision = view.Position.Revision,
        };
    }

    /// <summary>The error for a revision in a gap. As after a compaction, clients read the rows again.</summary>
    public static Problem Skipped(IRowReader view, long revision, RevisionGap gap, string field) =>
        Skipped(view, $"revision {revision}", gap, field);

    public static Problem Skipped(IRowReader view, string point, RevisionGap gap, string field) =>
        new(
            ProblemCode.Compacted,
            $"{point} is not in this cluster's history: the cluster was restored or recovered to revision "
                + $"{gap.After}, and continues at {gap.End}",
            field
        )
        {
            OldestRevision = gap.End,
            Revision = view.Position.Revision,
        };
}
