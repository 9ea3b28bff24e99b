using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>What a site found when it compared another site's rows with its own.</summary>
/// <param name="Round">
/// The comparison's number, which is the same at both sites; 0 for the result that the initial copy stores.
/// </param>
/// <param name="Ended">When it ended, in microseconds since 1970; 0 while it runs.</param>
/// <param name="Rows">The rows and tombstones that the other site has.</param>
/// <param name="Repaired">Those that were missing or outdated here, and are now repaired.</param>
/// <param name="Left">Those that still differ.</param>
internal sealed record ComparedRows(long Round, long Ended = 0, long Rows = 0, long Repaired = 0, long Left = 0)
{
    /// <summary>The tables that one site shares with the other, and that were not compared; null for none.</summary>
    public SkippedTables? Skipped { get; init; }
}

/// <summary>
/// Anti-entropy between two sites: compares another site's tables with the local ones, a page at a time, and merges
/// what this site lacks. The other site does the same in the other direction.
/// </summary>
/// <remarks>
/// Example: the link at eu has applied the changes of us up to revision 500. So eu requests the rows of us as of
/// revision 500, and should already have every one of them. Later writes at us don't count as differences.
/// </remarks>
/// <param name="local">This cluster.</param>
/// <param name="round">The comparison's number.</param>
/// <param name="repaired">How many rows an earlier comparison had repaired when this one replaced it.</param>
/// <param name="startRevision">The other site's newest revision when the comparison started.</param>
internal sealed class SiteComparison(LocalSite local, long round, long repaired, long startRevision)
{
    private const int MaxBytes = 8 << 20;

    private readonly HashSet<string> _comparedTables = new(StringComparer.Ordinal);
    private CopiedTable? _currentTable;
    private byte[] _after = [];
    private SiteChange? _forgotten;

    /// <summary>What it has found so far.</summary>
    public ComparedRows Findings { get; private set; } = new(round, Repaired: repaired);

    /// <summary>
    /// Whether the link has applied everything that the other site had when the comparison started. Pages are read at
    /// the link's position, so before that they would omit rows.
    /// </summary>
    public bool IsReady(SiteRow site, PageHead head) => site.Position >= Math.Min(startRevision, head.Revision);

    /// <summary>Compares the next page. After the last one, it stores the result in the site's row.</summary>
    /// <param name="self">This site.</param>
    /// <param name="site">The site's row, with the position up to which its changes are here.</param>
    /// <param name="head">The site's latest head.</param>
    /// <param name="tables">The tables that the link follows.</param>
    /// <param name="fetch">Requests a page from the site.</param>
    /// <param name="stop">Cancels the step.</param>
    /// <returns>Whether the comparison has ended.</returns>
    public async Task<bool> StepAsync(
        OwnSite self,
        SiteRow site,
        PageHead head,
        List<LinkedTable> tables,
        Func<string, Task<SitePage>> fetch,
        CancellationToken stop
    )
    {
        // Continue with the current table, or else start the next one. If none is left, store the result.
        var table =
            tables.Find(one => one.CopyRecord == _currentTable)
            ?? tables.Find(one => !_comparedTables.Contains(one.Local.Name));
        if (table is null)
        {
            Findings = Findings with { Skipped = SkippedTables.Find(local, self, head, tables) };
            _ = await local.ApplyAsync(site with { Compared = Findings with { Ended = local.Now } }, default, [], stop);
            return true;
        }

        if (table.CopyRecord != _currentTable)
        {
            _after = [];
        }

        _currentTable = table.CopyRecord;
        var query = TableTransfer.QueryOf(table.Local.Name, site.Position, _after);
        // Compare hashes first, and fetch the rows only if they differ. Sites with the first page format send no
        // hashes.
        var page = site.Format >= PageFormats.Second ? await fetch($"{query}&digest=true") : null;
        var identicalRows = page is null ? null : CountIfSame(self, site, table.Local, page.Head);
        page = identicalRows is null ? await fetch(query) : page!;
        if (page.Head.Next == 0 || page.Head.Site.Id != site.Id)
        {
            // The other site has compacted that revision (Next is 0), or has a new id. The link's next step handles
            // both.
            return false;
        }

        // A table's first page carries the version vector of its forgotten tombstones, which is applied after its last
        // row.
        if (_after.Length == 0)
        {
            _forgotten = IncomingChanges.ForgottenTombstonesChange(local, table.Local, page.Head);
        }

        if (identicalRows is { } count)
        {
            Findings = Findings with { Rows = Findings.Rows + count };
        }
        else
        {
            site = await RepairAsync(site, table.Local, page, stop);
        }

        // The table has more pages. The versions that lost come last, and are not compared.
        if (page.Head.After is { } after && !SitePageBuilder.IsInLostVersions(after))
        {
            _after = after;
            return false;
        }

        if (_forgotten is { } forgotten)
        {
            var last = new ChangeChunks(MaxBytes);
            last.Add(forgotten);
            _ = await local.ApplyAsync(site, last.Rest, [table.Local], stop);
        }

        _ = _comparedTables.Add(table.Local.Name);
        _currentTable = null;
        return false;
    }

    /// <summary>
    /// The number of rows in the page, if this site would send exactly the same page; otherwise null.
    /// </summary>
    private int? CountIfSame(OwnSite self, SiteRow site, Table table, PageHead theirs)
    {
        using var rows = local.Store.Read();
        var changes = new SitePageBuilder(rows, local.Definitions, self, site, site.Id, local.Consensus.Clock)
        {
            Format = site.Format,
        };
        return
            changes.Copy(table.Name, rows.Position.Revision, _after, withLost: false) is { } mine
            && mine.ToDigest().Head.Digest == theirs.Digest
            && mine.Head.After.AsSpan().SequenceEqual(theirs.After)
            ? SiteChange.ReadAll(mine.Changes).Count()
            : null;
    }

    // Merges the page's rows that this site lacks, and then checks them again to count those that are repaired.
    private async Task<SiteRow> RepairAsync(SiteRow site, Table table, SitePage page, CancellationToken stop)
    {
        var chunks = new ChangeChunks(MaxBytes);
        var lacking = new List<SharedRecord>();
        var count = 0;
        using (var rows = local.Store.Read())
        {
            // Each site drops lost versions on its own schedule, so they don't count as differences.
            var received = IncomingChanges.ParseList(page.Changes).Where(static one => one.Kind != SiteChangeKind.Lost);
            foreach (var change in received)
            {
                var record = IncomingChanges.CheckCopied(change, table, local.Now, rows);
                count++;
                if (IncomingChanges.IsNew(rows, table, change.Kind, record))
                {
                    // A missing deadline is repaired too, but is not reported as a difference.
                    if (!IncomingChanges.LacksOnlyDeadline(rows, table, record))
                    {
                        lacking.Add(record);
                    }

                    chunks.Add(rows, change, record);
                    chunks.EndChunkIfFull();
                }
            }
        }

        chunks.EndChunk();
        site = await chunks.ApplyFullAsync(local, site, [table], stop);
        using var merged = local.Store.Read();
        var stillDifferent = lacking.Count(record => IncomingChanges.IsNew(merged, table, SiteChangeKind.Row, record));
        Findings = Findings with
        {
            Rows = Findings.Rows + count,
            Repaired = Findings.Repaired + lacking.Count - stillDifferent,
            Left = Findings.Left + stillDifferent,
        };
        return site;
    }
}
