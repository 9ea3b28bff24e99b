namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// A link's position in memory, and what it requests from there. It may be ahead of the position in the site's row,
/// which is not written for every page. All revisions but <see cref="_rowRevision"/> are those of the other site.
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
    /// The other site's newest revision when the link first reached it, or reached it again; null until then. Up to
    /// there the link also requests the echo: the changes that came from this site. This site may have lost them in a
    /// rollback, and nothing shows that if the other site has removed its link meanwhile.
    /// </summary>
    private long? _echoUntil;

    /// <summary>The revision to request next.</summary>
    public long Next { get; private set; }

    public long LastApplied => Next - 1;

    /// <summary>
    /// The position of the transaction at <see cref="LastApplied"/>. If the other site later reports another one for
    /// this revision, it was rolled back.
    /// </summary>
    public LinkPosition? Mark { get; private set; }

    /// <summary>
    /// Whether the other site did more than store its links' positions in the revisions since the stored position.
    /// If so, the new position is worth storing, because that site can then compact those revisions.
    /// </summary>
    public bool HasPassedWrites { get; private set; }

    /// <summary>How long ago it started from the site's row, as it does after each write of that row.</summary>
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

    /// <summary>Makes the next step continue from the stored position.</summary>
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
    public bool AcceptsDeltas(OwnSite self, SiteRow site)
    {
        var isRetryingFailedPage = site.Id == _wholeRowsUntil.SiteId && Next < _wholeRowsUntil.Revision;
        return PageFeatures.Of(self.Format).Deltas && !isRetryingFailedPage;
    }
}
