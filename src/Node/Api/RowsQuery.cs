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

    /// <summary>Rejects a revision whose history was dropped.</summary>
    public Problem? CheckHistory(IRowReader view) =>
        RevisionIn(view) >= view.OldestRevision
            ? null
            : new Problem(
                ProblemCode.Compacted,
                $"revision {RevisionIn(view)} was compacted; the oldest that can be read is {view.OldestRevision}",
                RevisionField
            )
            {
                OldestRevision = view.OldestRevision,
                Revision = view.Position.Revision,
            };
}
