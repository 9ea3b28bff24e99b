using System.Globalization;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Replicates another site's changes into this cluster, on the leader. Each step long-polls that site for the next page
/// of its change log, and applies the page together with the link's new position, which is stored in the site's row.
/// <para>
/// Example: the link at site A has the position 100 for B, so it requests the changes from revision 101. The page
/// covers 101 to 120, and its <c>Next</c> is 121. One entry at A merges the changes and stores the position 120. Writes
/// from A to B travel over a separate link, which runs at B.
/// </para>
/// </summary>
/// <remarks>
/// This file has the loop. The other parts are <c>SiteLink.Requests.cs</c> (fetches pages), <c>SiteLink.Heads.cs</c>
/// (reacts to restores, rollbacks and upgrades), <c>SiteLink.Copies.cs</c> (initial copies), <c>SiteLink.Apply.cs</c>
/// (applies a page), <c>SiteLink.Comparisons.cs</c>, and <c>SiteLink.Logging.cs</c> (the status and the log). In all of
/// them, <c>self</c> is this site's identity, and <c>site</c> is the local row about the other site.
/// </remarks>
/// <param name="name">The other site.</param>
/// <param name="local">This cluster.</param>
/// <param name="client">Sends requests to the site.</param>
/// <param name="log">Where it is logged when the link stalls and resumes.</param>
internal sealed partial class SiteLink(string name, LocalSite local, SiteClient client, ILogger log)
{
    /// <summary>The pause before a retry grows with each failure in a row: 100 ms, 200 ms, and so on to 1 s.</summary>
    private const int MaxRetryPauses = 10;

    /// <summary>
    /// While writes keep coming, the link pauses this long to batch them. Few large entries cost less than many small
    /// ones.
    /// </summary>
    private static readonly TimeSpan _batchDelay = TimeSpan.FromMilliseconds(10);

    private static readonly TimeSpan _retryPause = TimeSpan.FromMilliseconds(100);

    private readonly DefinitionSync _definitions = new(local);

    /// <summary>Which revision of the other site the link requests next.</summary>
    private Cursor _cursor;

    /// <summary>
    /// Whether the last step found nothing left to do, so that the next request may wait for changes.
    /// <see cref="UpdateState"/> sets it once a page has reached the other site's newest revision, and no copy is due.
    /// </summary>
    private bool _isCaughtUp;

    private int _failuresInRow;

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

    /// <summary>Whether a comparison of both sites' rows is running. It makes one step after each page.</summary>
    private bool IsComparing => _comparison is not null;

    private bool NeedsEcho => _echoUntil is not { } until || _cursor.Next <= until;

    /// <summary>Runs while this node is the leader. After any error it retries with the site's next address.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await StepAsync(stop);
                _failuresInRow = 0;
                _timeoutsSinceSuccess = 0;
            }
            catch (MissingBaseException)
            {
                // A delta's base is not here. That is no fault: the next step requests the page with whole rows.
            }
            catch (StorageException failed)
            {
                // A node whose row store has failed must exit.
                local.Consensus.Fail(failed);
                return;
            }
            catch (Exception failed)
            {
                // Any other error is retried, so that a bad response from another site can't end the link or the node.
                RecordFailure(failed, stop);
                await Task.Delay(_retryPause * _failuresInRow, local.Time, stop)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>
    /// Handles one page. A step that ends early discards its page, and the next one requests it again.
    /// </summary>
    private async Task StepAsync(CancellationToken stop)
    {
        var (self, site) = ReadSites();
        ThrowIfSuspended(self, site);
        ResetCursorIfRowChanged(site);

        // 1. Fetch the head and the first changes. A page can be larger than memory, so "body" streams the rest.
        var query = QueryOfNextPage();
        using var body = new PageBody(StagedChunks.MaxChunkBytes, local.Time);
        var deltas = AcceptsDeltas(self, site) ? new DeltaExpander() : null;
        var options = new PageOptions(Deltas: deltas is not null, Echo: NeedsEcho, local.Position);
        var page = await GetPageAsync(self, site, query, options, body, stop);
        var head = page.Head;
        _isCaughtUp = false;

        // 2. React if the head shows a restore, a rollback or an upgrade. The page then belongs to an outdated state.
        var hasChangedState = await HandleHeadAsync(self, site, head, stop);
        if (hasChangedState)
        {
            return;
        }

        _echoUntil ??= head.Revision;

        // 3. Adopt the other site's table definitions. "problem" says why some table can't be replicated, or is null.
        var (replicable, problem) = await _definitions.ReconcileAsync(self, site, head, stop);

        // 4. A table needs its initial copy before the link can follow it, that is, apply its changes.
        var followed = WithCompleteCopy(replicable, site);
        if (FindTablesToCopy(replicable, followed) is { Count: > 0 } tablesToCopy)
        {
            await CopyAsync(self, site, tablesToCopy, RevisionToCopyAt(followed), head, problem, stop);
            return;
        }

#if CHAOS
        // A deliberate bug, which the chaos tests must detect: after a failure, the link skips to the newest revision.
        page =
            StateMachine.Mutant.Is(StateMachine.SiteMutants.IgnorePosition) && _failuresInRow > 0
                ? new SitePage(head with { Next = head.Revision + 1 }, default)
                : page;
#endif
        // 5. Apply the page's changes.
        int transactionCount;
        try
        {
            transactionCount = await ApplyPageAsync(self, site, page, body, followed, deltas, stop);
        }
        catch when (deltas is { HasSeenDelta: true })
        {
            // The deltas may be the cause, so the link requests whole rows until it has passed this page, and at least
            // the page's first revision.
            _wholeRowsUntil = (site.Id, Math.Max(head.Next, _cursor.Next + 1));
            throw;
        }

        await AdoptMovedHomesAsync(self, head, followed, stop);

        // 6. Publish the link's status. Any earlier fault has ended, so only the problem, if any, is left to show.
        ReportFault(problem);
        UpdateState(head, followed, tableToCopy: replicable.Except(followed).FirstOrDefault()?.Local.Name);

        // 7. Advance a comparison, if one is due.
        await CompareAsync(head, followed, stop);

        var writesKeepComing = transactionCount > 1;
        if (_isCaughtUp && writesKeepComing)
        {
            await Task.Delay(_batchDelay, local.Time, stop);
        }
    }

    /// <summary>
    /// A restored cluster may be a test copy that must not touch the live sites. So its links are suspended until an
    /// operator resumes them. The reason <c>Here</c> says that the cause is in this cluster.
    /// </summary>
    private static void ThrowIfSuspended(OwnSite self, SiteRow site)
    {
        if (site.IsSuspended)
        {
            throw new LinkException(LinkReason.Here, ShareAdvice.OfSuspended(self));
        }
    }

    /// <summary>The tables whose initial copy the site's row records as complete.</summary>
    private static List<LinkedTable> WithCompleteCopy(List<LinkedTable> tables, SiteRow site)
    {
        var completeCopies = site.Copied.ToHashSet();
        return tables.FindAll(table => completeCopies.Contains(table.CopyRecord));
    }

    /// <summary>
    /// Adopts the homes in the other site's definitions, but only once the link has applied the revision that wrote the
    /// definition. So if a row's home moves to this site, all writes of the former home are here first.
    /// </summary>
    private async Task AdoptMovedHomesAsync(
        OwnSite self,
        PageHead head,
        List<LinkedTable> followed,
        CancellationToken stop
    )
    {
        foreach (var table in followed.Where(table => table.Advertised.Revision < head.Next))
        {
            await _definitions.AdoptHomesAsync(table, self.Name, name, stop);
        }
    }

    /// <summary>
    /// Continues from the stored position if the site's row was written, by this link or anything else.
    /// </summary>
    private void ResetCursorIfRowChanged(SiteRow site)
    {
        if (_cursor.RowRevision != site.Revision)
        {
            _cursor = new Cursor(
                site.Revision,
                RowReadAt: local.Time.GetTimestamp(),
                Next: site.Position + 1,
                site.Mark,
                HasPassedWrites: false
            );
        }
    }

    /// <summary>Deltas need the third page format, and are not requested again for a page that has failed.</summary>
    private bool AcceptsDeltas(OwnSite self, SiteRow site)
    {
        var isRetryingFailedPage = site.Id == _wholeRowsUntil.SiteId && _cursor.Next < _wholeRowsUntil.Revision;
        return self.Format >= PageFormats.Third && !isRetryingFailedPage;
    }

    private string QueryOfNextPage()
    {
        // "wait" is how long the other site may hold the request while it has no changes. A running comparison advances
        // only between two pages, so a long wait would slow it down.
        var waitIfCaughtUp = IsComparing ? _batchDelay : SiteClient.LongPollTime;
        var wait = Duration.Format(_isCaughtUp ? waitIfCaughtUp : TimeSpan.Zero);
        return string.Create(CultureInfo.InvariantCulture, $"from={_cursor.Next}&wait={wait}");
    }

    private void RecordFailure(Exception failed, CancellationToken stop)
    {
        // Two failures are not reported: a stop of the link, and the reason Starting. That reason means that the site's
        // row or a table was changed here during the step, which a retry resolves.
        var fault = LinkException.Of(failed);
        if (!stop.IsCancellationRequested && fault.Reason != LinkReason.Starting)
        {
            ReportFault(fault);
        }

        // The retry uses the site's next address. Timeouts are counted, so that every few attempts get a longer one.
        _addressIndex++;
        _echoUntil = null;
        _failuresInRow = Math.Min(_failuresInRow + 1, MaxRetryPauses);
        _isCaughtUp = false;
        _timeoutsSinceSuccess += failed is OperationCanceledException ? 1 : 0;
    }

    private (OwnSite Own, SiteRow Site) ReadSites()
    {
        using var rows = local.Store.Read();
        return (
            OwnSite.Read(rows)
                ?? throw new LinkException(LinkReason.Here, "this site has no name: 'raftctl site name NAME'"),
            SiteRow.Read(rows, name) ?? throw new LinkException(LinkReason.Starting, "it was removed")
        );
    }

    /// <summary>
    /// The link's position in memory. It may be ahead of the stored one, which is not written for every page.
    /// </summary>
    /// <param name="RowRevision">The revision of the site's row from which the cursor started.</param>
    /// <param name="RowReadAt">When it started from that row, as a timestamp of the monotonic clock.</param>
    /// <param name="Next">The other site's revision to request next.</param>
    /// <param name="Mark">
    /// The position of the other site's transaction before <c>Next</c>. If that site later reports another one for
    /// this revision, it was rolled back.
    /// </param>
    /// <param name="HasPassedWrites">
    /// Whether the other site did more than store its links' positions in the revisions since the stored position.
    /// If so, the new position is worth storing, because that site can then compact those revisions.
    /// </param>
    private readonly record struct Cursor(
        long RowRevision,
        long RowReadAt,
        long Next,
        LinkPosition? Mark,
        bool HasPassedWrites
    );
}
