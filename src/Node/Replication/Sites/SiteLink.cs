using System.Globalization;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Replicates another site's changes into this cluster, on the leader. Each step long-polls that site for the next page
/// of its change log, whose head describes that site's state. It then checks that neither site was restored or rolled
/// back, reconciles the table definitions, and copies any table that is not followed yet (a table is followed once its
/// initial copy is complete). Finally it applies the page together with the link's new position, which is stored in the
/// site's row. After any error it retries with the site's next address.
/// <para>
/// Example: the link at eu has the position 100 for us, so it requests the changes from revision 101. The page covers
/// 101 to 120, and its <c>Next</c> is 121. One entry at eu merges the changes and stores the position 120. Writes from
/// eu to us travel over a separate link, which runs at us.
/// </para>
/// </summary>
/// <param name="name">The site.</param>
/// <param name="local">This cluster.</param>
/// <param name="client">Sends requests to the site.</param>
/// <param name="log">Where it is logged when the link stalls and resumes.</param>
internal sealed partial class SiteLink(string name, LocalSite local, SiteClient client, ILogger log)
{
    /// <summary>
    /// Once the other site has confirmed this many further revisions of this one, that is stored even if no changes
    /// arrive, so that the history of those revisions can be compacted here.
    /// </summary>
    private const long MinRevisionsToStore = 1000;

    /// <summary>
    /// While writes keep coming, the link pauses this long to batch them. Few large entries cost less than many small
    /// ones.
    /// </summary>
    private static readonly TimeSpan _batchDelay = TimeSpan.FromMilliseconds(10);

    private static readonly TimeSpan _retryPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _idleTimeout = SiteClient.LongPollTime + TimeSpan.FromSeconds(4);

    private readonly DefinitionSync _definitions = new(local);
    private readonly Queue<TimeSpan> _clockOffsets = new();
    private readonly SiteRollbackDetector _rollback = new(local);

    // The link's position in memory. It may be ahead of the stored one, which is not written for every page. Row is the
    // revision of the site's row that it was read from, and Noted is when: if that row changes, it is read again. Next
    // is the revision to request, and Mark identifies the transaction before it. Moved says that the pages since then
    // covered more than the other site's own stored positions.
    private (long Row, long Next, bool Moved, long Noted, HistoryMark? Mark) _cursor;

    // The other site's newest revision at an earlier moment. Once the link has passed it, it is caught up as of that
    // moment.
    private (long Revision, long At) _catchUpTarget;
    private TableTransfer? _transfer;
    private bool _isCaughtUp;
    private int _addressIndex;
    private int _failures;
    private int _timeouts;

    /// <summary>The link's status. Safe to read from any thread.</summary>
    public LinkState State { get; private set; } =
        new(new LinkException(LinkReason.Starting, "it was not contacted yet"), local.Time.GetTimestamp());

    /// <summary>Runs while this node is the leader.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await StepAsync(stop);
                _failures = 0;
                _timeouts = 0;
            }
            catch (StorageException failed)
            {
                local.Consensus.Fail(failed);
                return;
            }
            catch (Exception failed)
            {
                // No response of another site may end the link, or the node.
                var fault = LinkException.Of(failed);
                if (!stop.IsCancellationRequested && fault.Reason != LinkReason.Starting)
                {
                    ReportFault(fault);
                }

                _addressIndex = _addressIndex + 1;
                _failures = Math.Min(_failures + 1, 10);
                _isCaughtUp = false;
                _timeouts += failed is OperationCanceledException ? 1 : 0;
                await Task.Delay(_retryPause * _failures, local.Time, stop)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    private async Task StepAsync(CancellationToken stop)
    {
        var (self, site) = ReadSites();
        if (site.IsSuspended)
        {
            throw new LinkException(LinkReason.Here, ShareAdvice.OfRestored(self.Name));
        }

        // 1. Request the next page. Only a link that is caught up lets the site wait for changes, and only briefly
        // while a comparison runs.
        if (_cursor.Row != site.Revision)
        {
            _cursor = (site.Revision, site.Position + 1, false, local.Time.GetTimestamp(), site.Mark);
        }

        var from = _cursor.Next;
        var waitIfCaughtUp = _comparison is null ? SiteClient.LongPollTime : _batchDelay;
        var wait = Duration.Format(_isCaughtUp ? waitIfCaughtUp : TimeSpan.Zero);
        var query = string.Create(CultureInfo.InvariantCulture, $"from={from}&wait={wait}");
        using var body = new PageBody(StagedChunks.MaxChunkBytes, local.Time);
        var page = await GetPageAsync(self, site, query, body, stop);
        var head = page.Head;
        _isCaughtUp = false;
        // 2. Handle what the head reveals about both sites. Each case that writes something ends the step, so that the
        // next one starts from the new state. First: this site was rolled back.
        if (await _rollback.RecoverAsync(self, head, stop))
        {
            LogSetBack(log, name);
            return;
        }

        // The other site responds under an id that it had already replaced. Only a site that reports IsIdRetired at all
        // (0.4.0 and later) takes a new id for that, so only such a site is worth waiting for.
        if (head.IsIdRetired is not null && site.HasRetired(head.Site.Id))
        {
            throw new LinkException(
                LinkReason.OtherSite,
                "it shows an id that it has retired: its folders were rolled back. "
                    + "It gets a new id when it contacts this "
                    + "site"
            );
        }

        // Handle the tables that the other site no longer advertises, unless it was rolled back.
        if (
            !HistoryMark.Differ(_cursor.Mark, head.Before)
            && await new Departures(local).HandleAsync(self, site, head, stop)
        )
        {
            return;
        }

        // The site has a new id, or has compacted the requested revision.
        if (head.Site.Id != site.Id || head.Next == 0)
        {
            await RestartAsync(site, head, stop);
            return;
        }

        // The site accepts another page format than its row says: it was upgraded.
        if (head.Site.Format != site.Format)
        {
            // When both sites first accept the third format, start a comparison, which tells them which of the existing
            // rows are on clients' leases.
            var compares = !site.Copied.IsEmpty && Math.Min(self.Format, head.Site.Format) >= PageFormats.Third;
            var round = compares ? Math.Max(site.Round, head.Round) + 1 : site.Round;
            _ = await local.ApplyAsync(site with { Format = head.Site.Format, Round = round }, default, [], stop);
            return;
        }

        // Each page format has merge rules of the same number, and null means version 1. Adopt newer rules only once a
        // site that shares a table accepts the second format. Until then, this cluster can be downgraded to 0.2.0.
        if (self.Format > (self.Rules ?? 1) && site.Format >= PageFormats.Second && !head.Tables.IsEmpty)
        {
            // The rules' version is the number of this site's page format.
            await local.AdoptRulesAsync(self.Format, stop);
            return;
        }

        // The other site was rolled back: it lacks the last revision that this link has read, or has another
        // transaction there.
        if (head.Revision < from - 1 || HistoryMark.Differ(_cursor.Mark, head.Before))
        {
            // Go back to the stored position. The other site detects its rollback from that position, which this site
            // reports to it. No rows were applied after it, so nothing is repeated.
            _cursor = default;
            throw new LinkException(
                LinkReason.OtherSite,
                $"it has lost its revision {from - 1}: its folders were rolled back. "
                    + $"It gets a new id when it contacts this "
                    + $"site. "
                    + "If it runs 0.2.0, upgrade it, or restore it from a backup of itself"
            );
        }

        // 3. Reconcile the definitions, and copy the tables that are not followed yet.
        var (tables, problem) = await _definitions.ReconcileAsync(self, site, head, stop);
        var copies = site.Copied.ToHashSet();
        var followed = tables.FindAll(table => copies.Contains(table.CopyRecord));
        // A new table is copied at the revision that the followed tables have reached, so that no transaction is split
        // between them. The table must exist at that revision, so it waits until the link has passed its definition.
        var missing = tables
            .Except(followed)
            .Where(table => followed.Count == 0 || table.Advertised.Revision < from)
            .ToList();
        if (missing.Count > 0)
        {
            await CopyAsync(self, site, missing, followed.Count == 0 ? null : from - 1, head, problem, stop);
            return;
        }

#if CHAOS
        page =
            Mutant.Is(SiteMutants.IgnorePosition) && _failures > 0
                ? new SitePage(head with { Next = head.Revision + 1 }, default)
                : page;
#endif
        // 4. Apply the page. A change of homes is adopted only after the writes that came before it.
        var transactionCount = await ApplyPageAsync(self, site, page, body, followed, stop);
        foreach (var table in followed.Where(table => table.Advertised.Revision < head.Next))
        {
            await _definitions.AdoptHomesAsync(table, self.Name, name, stop);
        }

        // 5. Publish the state, and run a step of a comparison if one is due.
        ReportFault(problem);
        UpdateState(head, followed, tables.Except(followed).FirstOrDefault()?.Local.Name);
        await CompareAsync(head, followed, stop);
        if (_isCaughtUp && transactionCount > 1)
        {
            await Task.Delay(_batchDelay, local.Time, stop);
        }
    }

    /// <summary>
    /// Restarts the link, because the site is new, was restored, or has compacted history that is missing here. All
    /// tables are then copied again.
    /// </summary>
    private async Task RestartAsync(SiteRow site, PageHead head, CancellationToken stop)
    {
        if (!site.Copied.IsEmpty)
        {
            LogCompares(
                log,
                name,
                head.Site.Id == site.Id ? "has dropped changes that are missing here" : "was restored"
            );
        }

        // Changes were missed while rows had deadlines, so a change of an expired row may be lost. Record that for a
        // warning.
        if (head.Site.Id == site.Id && !site.Copied.IsEmpty && SharedLeases.HasDeadlines(local))
        {
            site = site with { GapTime = local.Now };
        }

        State = State with { CaughtUpHead = null };
        _ = await local.ApplyAsync(
            site.WithId(head.Site.Id) with
            {
                Lineage = head.Site.Lineage,
                Position = head.Revision,
                Mark = null,
                Copied = [],
                Confirmed = head.Confirmed,
            },
            default,
            [],
            stop
        );
    }

    // Runs or resumes the initial copy of tables. The revision is the one to copy at; null for the site's newest.
    private async Task CopyAsync(
        OwnSite self,
        SiteRow site,
        List<LinkedTable> tables,
        long? revision,
        PageHead head,
        LinkException? problem,
        CancellationToken stop
    )
    {
        if (_transfer is not { } copy || !copy.Matches(site, tables) || (revision ?? copy.Revision) != copy.Revision)
        {
            await SharedLeases.RenewKeptAliveAsync(local, tables, stop);
            // The links to all other sites of a table may copy it at once, and share the memory budget.
            var otherSites = Math.Max(1, tables.Max(static table => table.Local.Definition.Sites.Length) - 1);
            copy = new TableTransfer(
                local,
                site.Id,
                revision ?? head.Revision,
                tables.ConvertAll(static table => table.CopyRecord),
                otherSites
            );
            _transfer = copy;
        }

        var pages = 0;
        await copy.RunAsync(site, tables, GetCopyPageAsync, stop);
        // The revision of the followed tables is compacted there, so all tables must be copied again.
        if (copy.IsRevisionCompacted && revision is not null)
        {
            await RestartAsync(ReadSites().Site, head, stop);
        }

        _transfer = null;

        Task<SitePage> GetCopyPageAsync(string query)
        {
            State = State with { Copying = copy.Table };
            if (++pages > 2)
            {
                // The next page is fetched while one is applied. So by the third request a page has been applied, and
                // whatever stalled the link has ended.
                ReportFault(problem);
            }

            return GetPageAsync(self, site, query, stop);
        }
    }

    /// <summary>Reads the rest of a page, applies its changes, and advances the link's position.</summary>
    /// <returns>How many transactions it had.</returns>
    private async Task<int> ApplyPageAsync(
        OwnSite self,
        SiteRow site,
        SitePage page,
        PageBody body,
        List<LinkedTable> followed,
        CancellationToken stop
    )
    {
        var head = page.Head;
        var incoming = new IncomingPage(local, self, followed);
        Invariant.Holds(head.Site.Id == site.Id, "a position counts only under the id that gave it");
        await incoming.AddAsync(page.Changes, stop);
        while (!body.IsAtEnd)
        {
            site = await incoming.Chunks.FreeMemoryAsync(local, site, incoming.WrittenTables, stop);
            await incoming.AddAsync(await body.ReadAsync(stop), stop);
        }

        // The changes of a table that is not followed are skipped, so its earlier copy is no longer valid.
        var copied = site.Copied.Select(copy => incoming.Follows(copy.Table) ? copy : copy with { Here = 0 }).ToList();
        var hasRows = incoming.WrittenTables.Count > 0;
        var moved = _cursor.Moved || head.Moved;
        // A page without rows to apply is not worth a log entry. Its position is still stored at most once a second
        // (half the long poll), because the other site compacts its history only up to the stored position.
        var isWorthStoring = moved || head.Confirmed - site.Confirmed >= MinRevisionsToStore;
        var isDue =
            isWorthStoring
            && !head.Tables.IsEmpty
            && local.Time.GetElapsedTime(_cursor.Noted) >= SiteClient.LongPollTime / 2;
        var mustStore = hasRows || incoming.MayUnblockForwardedWrite || isDue;
        if (mustStore || !copied.SequenceEqual(site.Copied))
        {
            site = await incoming.Chunks.ApplyFullAsync(local, site, incoming.WrittenTables, stop);
            site = site with
            {
                Position = head.Next - 1,
                Mark = head.Last,
                Confirmed = head.Confirmed,
                Copied = [.. copied],
            };
            await (
                hasRows
                    ? incoming.Chunks.ApplyRestAsync(local, site, incoming.WrittenTables, stop)
                    : local.ApplyAsync(site, default, [], stop)
            );
        }

        _cursor = _cursor with { Next = head.Next, Moved = moved, Mark = head.Last };
        return incoming.TransactionCount;
    }

    private void UpdateState(PageHead head, List<LinkedTable> followed, string? tableToCopy)
    {
        var now = local.Time.GetTimestamp();
        var behind = head.Revision - head.Next + 1;
        var caughtUpAt = State.CaughtUpAt;
        if (State.Fault is null && tableToCopy is null && (behind == 0 || head.Next > _catchUpTarget.Revision))
        {
            // A link that never quite catches up still has everything as of an earlier moment.
            caughtUpAt = behind == 0 ? now : Math.Max(caughtUpAt, _catchUpTarget.At);
            _catchUpTarget = (head.Revision, now);
        }

        _isCaughtUp = behind == 0 && tableToCopy is null;
        State = State with
        {
            Behind = behind,
            CaughtUpAt = caughtUpAt,
            Copying = tableToCopy,
            RemoteRound = head.Round,
            RemoteComparison = head.Compared,
            CaughtUpHead =
                behind == 0
                    ? head with
                    {
                        Tables = [.. followed.Select(static table => table.Advertised)],
                    }
                    : State.CaughtUpHead,
        };
    }

    /// <summary>Requests a page of a table copy, which is short enough to be read at once.</summary>
    private async Task<SitePage> GetPageAsync(OwnSite self, SiteRow site, string query, CancellationToken stop)
    {
        using var body = new PageBody(int.MaxValue, local.Time);
        return await GetPageAsync(self, site, query, body, stop);
    }

    // Requests a page, checks that the expected site has responded with a plausible clock, and records its state.
    private async Task<SitePage> GetPageAsync(
        OwnSite self,
        SiteRow site,
        string query,
        PageBody body,
        CancellationToken stop
    )
    {
        // The other site takes long to read a huge transaction. So after four timeouts, one attempt waits ten times as
        // long.
        var idleTimeout = _timeouts % 5 == 4 ? _idleTimeout * 10 : _idleTimeout;
        var page = await client.GetPageAsync(
            self,
            name,
            site.Urls[_addressIndex % site.Urls.Length],
            query,
            idleTimeout,
            body,
            stop
        );
        var head = page.Head;
        if (head.Site.Name != name)
        {
            throw new LinkException(LinkReason.OtherSite, $"the cluster at its address is called {head.Site.Name}");
        }

        if (site.Id != 0 && head.Site.Lineage != site.Lineage)
        {
            throw new LinkException(
                LinkReason.OtherSite,
                $"another cluster than before is called {name}. If it replaces a lost one, "
                    + $"run 'raftctl site remove {name}' and add it again; otherwise rename it"
            );
        }

        // A slow response makes the remote clock look late, so the greatest of the last four offsets is reported.
        var ahead = TimeSpan.FromMicroseconds(head.Clock - local.Now);
        _clockOffsets.Enqueue(ahead);
        if (_clockOffsets.Count > 4)
        {
            _clockOffsets.Dequeue();
        }

        State = State with
        {
            LastResponseAt = local.Time.GetTimestamp(),
            Version = head.Version,
            ClockOffset = _clockOffsets.Max(),
            Confirmed = head.Confirmed,
            AdvertisedTables = head.Tables,
            HistoryAhead = TimeSpan.FromMicroseconds(head.Time - head.Clock),
            MaxWeight = head.MaxWeight,
        };
        return ahead <= IncomingChanges.MaxClockLead
            ? page
            : throw new LinkException(
                LinkReason.Clock,
                $"its clock is {(long)ahead.TotalSeconds} s ahead of this site's, "
                    + $"so its writes would win for as long: set the clocks"
            );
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
}
