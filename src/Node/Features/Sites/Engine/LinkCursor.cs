namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The in-memory state of the link that pulls another site's changes, one page (response) at a time: which revision to
/// request next, and with which options. The durable position is in that site's <see cref="SiteRow"/>. The cursor may
/// be ahead of it, because the row is not written for every page. All revisions but <see cref="_rowRevision"/> are
/// those of the other site.
/// </summary>
internal sealed class LinkCursor(TimeProvider time)
{
    /// <summary>The revision of the site's row from which the cursor started; 0 for none.</summary>
    private long _rowRevision;

    private long _startedAt;

    /// <summary>
    /// A page may have a delta in place of a whole row: the difference from an earlier record of that row, its base.
    /// After such a page has failed, the link requests whole rows until it has reached this revision of the other site.
    /// The id is kept too, because a restored site has a new one, and reuses its revisions.
    /// </summary>
    private (ulong SiteId, long Revision) _wholeRowsUntil;

    /// <summary>
    /// Pages normally omit the changes that came from this site. Those are called the echo. After a start or a failure
    /// the link requests them too, because this site may have lost them in a rollback that nothing else reveals. It
    /// does so up to this revision: the other site's newest at the first contact. Null until that contact.
    /// </summary>
    private long? _echoUntil;

    /// <summary>The revision to request next.</summary>
    public long Next { get; private set; }

    public long LastApplied => Next - 1;

    /// <summary>
    /// Identifies the transaction at <see cref="LastApplied"/>. If the other site later reports another one for this
    /// revision, it was rolled back.
    /// </summary>
    public LinkPosition? Mark { get; private set; }

    /// <summary>
    /// Whether the revisions since the stored position have any real write, and not only the other site's own
    /// bookkeeping of positions. If so, the new position is worth storing: the other site can then compact them.
    /// </summary>
    public bool HasPassedWrites { get; private set; }

    /// <summary>
    /// How long ago the cursor was reset to the stored position, which happens after each write of the site's row.
    /// </summary>
    public TimeSpan SinceStored => time.GetElapsedTime(_startedAt);

    public bool NeedsEcho => _echoUntil is not { } until || Next <= until;

    /// <summary>
    /// Continues from the stored position if the site's row was written, by this link or anything else.
    /// </summary>
    public void ResetIfRowChanged(SiteRow site)
    {
        if (_rowRevision != site.Revision)
        {
            (_rowRevision, _startedAt) = (site.Revision, time.GetTimestamp());
            (Next, Mark, HasPassedWrites) = (site.Position + 1, site.Mark, false);
        }
    }

    /// <summary>Makes the next request continue from the stored position.</summary>
    public void Rewind() => _rowRevision = 0;

    /// <summary>Moves past a page that was applied.</summary>
    public void Pass(PageHead head, bool hasPassedWrites) =>
        (Next, Mark, HasPassedWrites) = (head.Next, head.Last, hasPassedWrites);

    /// <summary>Requests the echo again, up to the revision that the other site has at the next contact.</summary>
    public void RestartEcho() => _echoUntil = null;

    public void NoteContact(PageHead head) => _echoUntil ??= head.Revision;

    /// <summary>
    /// Called when a page with deltas has failed. Whole rows are then requested up to its end, and for at least one
    /// revision.
    /// </summary>
    public void AvoidDeltasIn(PageHead head) => _wholeRowsUntil = (head.Site.Id, Math.Max(head.Next, Next + 1));

    /// <summary>Deltas are not requested again for a page that has failed.</summary>
    public bool AcceptsDeltas(SiteRow site) => site.Id != _wholeRowsUntil.SiteId || Next >= _wholeRowsUntil.Revision;
}
