using System.Globalization;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Replicates another site's changes into this cluster, on the leader. Each call of <c>StepAsync</c> long-polls that
/// site for the next page (response) of its change log, and applies the page together with the link's new position,
/// which is stored in the site's row.
/// <para>
/// Example: the link at site A has the position 100 for B, so it requests the changes from revision 101. The page
/// covers 101 to 120, and its <c>Next</c> is 121. One entry at A merges the changes and stores the position 120. Writes
/// from A to B travel over a separate link, which runs at B.
/// </para>
/// </summary>
/// <remarks>
/// Each page goes through six numbered steps: fetch it, check its head, adopt definitions, copy new tables, apply its
/// changes, and compare rows. Here and in the link's parts, <c>self</c> is this site's identity, and <c>site</c> the
/// local row about the other. The cursor is the position in memory. It runs ahead of the row while pages have nothing
/// worth a log entry.
/// </remarks>
internal sealed class SiteLink
{
    /// <summary>The pause before a retry grows with each failure in a row: 100 ms, 200 ms, and so on to 1 s.</summary>
    private const int MaxRetryPauses = 10;

    /// <summary>
    /// While writes keep coming, the link pauses this long to batch them. Few large entries cost less than many small
    /// ones.
    /// </summary>
    private static readonly TimeSpan _batchDelay = TimeSpan.FromMilliseconds(10);

    private static readonly TimeSpan _retryPause = TimeSpan.FromMilliseconds(100);

    private readonly string _name;
    private readonly LocalSite _local;
    private readonly LinkCursor _cursor;
    private readonly ObjectFailures _bugs;
    private readonly LinkStatus _status;
    private readonly PageFetcher _fetcher;
    private readonly HeadCheck _heads;
    private readonly DefinitionSync _definitions;
    private readonly SettledTables _settled;
    private readonly InitialCopies _copies;
    private readonly PageApplier _pages;
    private readonly ComparisonRounds _comparisons;

    /// <summary>Whether the last step found nothing left to do, so the next request may wait for changes.</summary>
    private bool _isCaughtUp;

    private int _failuresInRow;

    public SiteLink(string name, LocalSite local, SiteClient client, ComparisonSchedule schedule, ILogger log)
    {
        (_name, _local) = (name, local);
        _bugs = new ObjectFailures("link to", local.Time);
        _cursor = new LinkCursor(local.Time);
        _status = new LinkStatus(name, local.Time, log);
        _settled = new SettledTables(local);
        _heads = new HeadCheck(local, _cursor, _status, _settled, log);
        _fetcher = new PageFetcher(client, _heads, new RevocationSync(local, log), local.Time);
        _definitions = new DefinitionSync(local, log);
        _copies = new InitialCopies(local, _cursor, _fetcher, _status);
        _pages = new PageApplier(local, _cursor);
        _comparisons = new ComparisonRounds(local, schedule, _fetcher, _status, log);
    }

    /// <summary>Safe to read from any thread.</summary>
    public LinkState State => _status.State;

    /// <summary>Runs while this node is the leader. After any error it retries with the site's next address.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await StepAsync(stop);
                _failuresInRow = 0;
                _fetcher.NoteSuccess();
            }
            catch (MissingBaseException)
            {
                // The page has a delta: the difference from an earlier state of a row, which this site lacks. That is
                // no fault. Step 5 has told the cursor to request that page with whole rows.
            }
            catch (StorageException failed) when (!_local.Consensus.TryContain(failed))
            {
                // A node whose row store has failed must exit.
                _local.Consensus.Fail(failed);
                return;
            }
            catch (Exception failed)
            {
                // Any other error is retried, so that a bad response from another site can't end the link or the node.
                RecordFailure(failed, stop);
                var pause = LinkException.IsBug(failed)
                    ? _bugs.Report(_name, failed).Pause
                    : _retryPause * _failuresInRow;
                await Task.Delay(pause, _local.Time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>
    /// Handles one page. If it returns early, the page is discarded, and the next call requests it again.
    /// </summary>
    private async Task StepAsync(CancellationToken stop)
    {
        var (self, site) = ReadSites();
        ThrowIfSuspended(self, site);
        _cursor.ResetIfRowChanged(site);
        _status.NoteStoredPosition(site, _local.Now);

        // 1. Fetch the head and the first changes. A page can be larger than memory, so "body" streams the rest.
        var query = QueryOfNextPage();
        using var body = new PageBody(StagedChunks.MaxChunkBytes, _local.Time);
        var deltas = _cursor.AcceptsDeltas(site) ? new DeltaExpander() : null;
        var options = new PageOptions(Deltas: deltas is not null, _cursor.NeedsEcho, _local.Position);
        var page = await _fetcher.GetPageAsync(self, site, query, options, body, stop);
        var head = page.Head;
        _isCaughtUp = false;

        // 2. React if the head shows a restore, a rollback or an upgrade. The page then belongs to an outdated state.
        var hasChangedState = await _heads.HandleAsync(self, site, head, stop);
        if (hasChangedState)
        {
            return;
        }

        _cursor.NoteContact(head);

        // 3. Adopt the other site's table definitions.
        var tables = await _settled.FindOrReconcileAsync(_definitions, self, site, head, stop);

        // 4. A table needs its initial copy before the link can follow it, that is, apply its changes.
        // Step 1 could not tell that a table without any copy is the same at both sites.
        if (
            tables.Uncopied.Count > 0
            && await WriteFence.DropLostHomesAsync(_local, self.Name, _name, tables.Replicable, stop)
        )
        {
            return;
        }

        if (_copies.FindDue(tables) is { Count: > 0 } tablesToCopy)
        {
            if (
                !await _copies.RunAsync(self, site, tablesToCopy, tables.Followed.Count > 0, head, tables.Problem, stop)
            )
            {
                // The other site has lost the revision of the followed tables, so all must be copied again. The copy
                // may have rewritten the site's row, which is therefore read again.
                await _heads.RestartAsync(ReadSites().Site, head, stop);
            }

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
            transactionCount = await _pages.ApplyAsync(site, page, body, tables, deltas, stop);
        }
        catch when (deltas is { HasSeenDelta: true })
        {
            // The deltas may be the cause.
            _cursor.AvoidDeltasIn(head);
            throw;
        }

        await AdoptMovedHomesAsync(self, head, tables.WithOtherHomes, stop);

        // Publish the link's status. Any earlier fault has ended, so only the problem, if any, is left to show.
        _status.ReportFault(tables.Problem);
        _status.NoteApplied(head, tables);
        if (head.Failovers?.Any(static failover => failover.IsMoving) == true)
        {
            _local.Wake();
        }

        // 6. Advance a comparison, if one is due.
        (self, site) = ReadSites();
        var hasStartedRound = await _comparisons.AdvanceAsync(self, site, head, tables.Followed, stop);
        _isCaughtUp = State is { Behind: 0, Copying: null } && !hasStartedRound;

        var writesKeepComing = transactionCount > 1;
        if (_isCaughtUp && writesKeepComing)
        {
            await Task.Delay(_batchDelay, _local.Time, stop);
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

    /// <summary>
    /// Adopts the homes in the other site's definitions, but only once the link has applied the revision that wrote the
    /// definition. So if a row's home moves to this site, all writes of the former home are here first.
    /// </summary>
    private async Task AdoptMovedHomesAsync(
        OwnSite self,
        PageHead head,
        List<LinkedTable> withOtherHomes,
        CancellationToken stop
    )
    {
        var moves = withOtherHomes
            .Where(table => table.Advertised.Revision < head.Next)
            .Select(table =>
                table.WithHomes(
                    HomeDefinition.Merge(
                        table.Local.Definition.Homes,
                        table.RemoteDefinition.Homes,
                        self.Name,
                        _name,
                        table.Local.Definition.Sites
                    )
                )
            )
            .ToList();
        if (moves.Count > 0 && await _local.MoveHomesAsync(self.Name, _local.ReadFailovers(), moves, stop))
        {
            // A standby passes on the homes that reach it.
            _local.Wake();
        }
    }

    private string QueryOfNextPage()
    {
        // "wait" is how long the other site may hold the request while it has no changes. A running comparison advances
        // only between two pages, so a long wait would slow it down.
        var waitIfCaughtUp = _comparisons.IsRunning ? _batchDelay : SiteClient.LongPollTime;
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
            _status.NoteFailure(fault);
        }

        _fetcher.NoteFailure(failed);
        _cursor.RestartEcho();
        _failuresInRow = Math.Min(_failuresInRow + 1, MaxRetryPauses);
        _isCaughtUp = false;
    }

    private (OwnSite Own, SiteRow Site) ReadSites()
    {
        using var rows = _local.Store.Read();
        return (
            OwnSite.Read(rows)
                ?? throw new LinkException(LinkReason.Here, "this site has no name: run 'raftctl site name NAME'"),
            SiteRow.Read(rows, _name) ?? throw new LinkException(LinkReason.Starting, "the remote site was removed")
        );
    }
}
