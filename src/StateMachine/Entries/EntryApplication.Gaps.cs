namespace RaftCluster.StateMachine;

// EntryApplication applies log entries to the rows. This part applies the transaction with which a restored or
// recovered cluster begins.
internal sealed partial class EntryApplication
{
    /// <summary>Whether the current entry has skipped revisions.</summary>
    private bool _hasSkipped;

    /// <summary>Continues at a later revision, keeps the history, and records the gap.</summary>
    /// <param name="end">That revision, which gets no changes.</param>
    /// <param name="shared">See <see cref="RevisionGap.Shared"/>.</param>
    private void SkipRevisions(ref AppliedPosition position, long end, long shared)
    {
        Expect.That(end > position.Revision, "revisions must increase");
        _rows.AddGap(new RevisionGap(position.Revision, end, shared, position.Time));
        position = position with { Revision = end - 1 };
        BeginRevision(position);
        _changes.MarkRaised();
        CompleteRevision(ref position);
        _hasSkipped = true;

        // The new revisions are above all earlier ids and keys, so those need no offset any more.
        _rows.IdOffset = 0;
        _rows.OffsetsKeys = false;

        // A restore may have stopped between the drop of an index and the revision that removes its entries.
        _indexed.AbandonUnowned(_rows.TablesOfEntries());
    }
}
