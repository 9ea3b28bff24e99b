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
    private Cursor _cursor;

    /// <summary>
    /// Whether the last step found nothing left to do, so that the next request may wait for changes.
    /// </summary>
    private bool _isCaughtUp;

    private int _failuresInRow;

    /// <summary>
    /// The other site's id and the <c>Next</c> of the last page with deltas that was not applied. Up to there, the link
    /// requests whole rows, which need no base.
    /// </summary>
    private (ulong Id, long Next) _failedDeltas;

    /// <summary>Whether a comparison of both sites' rows is running. It makes one step after each page.</summary>
    private bool IsComparing => _comparison is not null;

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
                // That is no fault. The next step requests the page again, with whole rows.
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
        // A restored cluster may be a test copy that must not touch the live sites. So its links are suspended until an
        // operator resumes them. The reason Here says that the cause is in this cluster.
        if (site.IsSuspended)
        {
            throw new LinkException(LinkReason.Here, ShareAdvice.OfRestored(self.Name));
        }

        ResetCursorIfRowChanged(site);
        var query = QueryOfNextPage();
        // A page can be larger than memory. So "page" gets the head and the first changes, and "body" streams the rest.
        using var body = new PageBody(StagedChunks.MaxChunkBytes, local.Time);
        var deltas = AcceptsDeltas(self, site) ? new DeltaExpander() : null;
        var page = await GetPageAsync(self, site, query, acceptsDeltas: deltas is not null, body, stop);
        var head = page.Head;
        _isCaughtUp = false;
        // True means that the head has led to a write here, as after a restore or a rollback. The page was requested
        // under the old state, so it is discarded.
        if (await HandleHeadAsync(self, site, head, stop))
        {
            return;
        }

        // Adopt the other site's definitions. "tables" are those that can be replicated, and "problem" says why another
        // one can't; null if all can.
        var (tables, problem) = await _definitions.ReconcileAsync(self, site, head, stop);
        // A table is followed once its initial copy is complete. The other tables are copied first, as of the
        // revision that the followed ones have reached, so that no transaction is applied to only some of its tables.
        var completeCopies = site.Copied.ToHashSet();
        var followed = tables.FindAll(table => completeCopies.Contains(table.CopyRecord));
        if (FindTablesToCopy(tables, followed) is { Count: > 0 } tablesToCopy)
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
        int transactionCount;
        try
        {
            transactionCount = await ApplyPageAsync(self, site, page, body, followed, deltas, stop);
        }
        catch when (deltas is { HasSeenDelta: true })
        {
            // Whatever has failed, deltas must never be what stalls the link.
            _failedDeltas = (site.Id, Math.Max(head.Next, _cursor.Next + 1));
            throw;
        }

        // A change of homes is adopted only once the link has passed it, so a new home has all writes of the old one.
        // Advertised.Revision is the other site's revision at which it last changed the table's definition.
        foreach (var table in followed.Where(table => table.Advertised.Revision < head.Next))
        {
            await _definitions.AdoptHomesAsync(table, self.Name, name, stop);
        }

        // The page was applied, so any earlier fault has ended. This replaces it by the problem, or clears it if null.
        ReportFault(problem);
        // This also sets _isCaughtUp, if the page has reached the other site's newest revision and no copy is due.
        UpdateState(head, followed, tableToCopy: tables.Except(followed).FirstOrDefault()?.Local.Name);
        await CompareAsync(head, followed, stop);
        // Several transactions in one page mean that writes keep coming.
        if (_isCaughtUp && transactionCount > 1)
        {
            await Task.Delay(_batchDelay, local.Time, stop);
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

    private bool AcceptsDeltas(OwnSite self, SiteRow site) =>
        self.Format >= PageFormats.Third && (site.Id != _failedDeltas.Id || _cursor.Next >= _failedDeltas.Next);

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
    /// The revision and time of the other site's transaction before <c>Next</c>. If that site later reports another
    /// time for this revision, it was rolled back.
    /// </param>
    /// <param name="HasPassedWrites">
    /// Whether the other site did more than store its links' positions in the revisions since the stored position.
    /// If so, the new position is worth storing, because that site can then compact those revisions.
    /// </param>
    private readonly record struct Cursor(
        long RowRevision,
        long RowReadAt,
        long Next,
        HistoryMark? Mark,
        bool HasPassedWrites
    );
}
