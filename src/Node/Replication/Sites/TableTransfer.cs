using System.Globalization;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// The initial copy of tables from another site, all as of one of its revisions. It remembers its position, so it
/// resumes after a broken connection.
/// </summary>
/// <remarks>
/// A table that is empty here is filled page by page. For others, the differing rows are collected and applied in one
/// revision, so that readers never see only a part of a transaction.
/// </remarks>
/// <param name="local">This cluster.</param>
/// <param name="source">The other site's id.</param>
/// <param name="revision">Its revision.</param>
/// <param name="copies">The tables.</param>
/// <param name="links">How many links may copy them at once.</param>
internal sealed class TableTransfer(
    LocalSite local, ulong source, long revision, IReadOnlyList<CopiedTable> copies, int links)
{
    /// <summary>
    /// Differences beyond this size are applied in chunks, because one large revision delays all writes of the cluster.
    /// </summary>
    private const int MostGathered = 32 << 20;

    private readonly ChangeParts _gathered =
        new(Math.Min(MostGathered, local.Transfers.Maximum / links));

    private readonly List<SiteChange> _forgotten = [];
    private HistoryMark? _mark;
    private bool? _isFirst;
    private int _table;
    private byte[] _after = [];

    /// <summary>The revision of the other site at which the tables are read.</summary>
    public long Revision => revision;

    /// <summary>The table that is being copied.</summary>
    public string Table => copies[Math.Min(_table, copies.Count - 1)].Table;

    /// <summary>Whether the other site compacted that revision before the copy was complete.</summary>
    public bool IsOutrun { get; private set; }

    /// <summary>The query string for the page of a table after a position.</summary>
    public static string QueryOf(string table, long revision, byte[] after) => string.Create(
        CultureInfo.InvariantCulture,
        $"copy={table}&at={revision}&after={Uri.EscapeDataString(Convert.ToBase64String(after))}");

    /// <summary>Whether it copies these tables from this site.</summary>
    public bool IsOf(SiteRow site, IEnumerable<LinkedTable> tables) => site.Id == source && tables.Select(static table => table.Copy).SequenceEqual(copies);

    /// <summary>
    /// Copies the remaining pages, and records the tables as copied in the site's row. It ends early if the other site
    /// has compacted the revision.
    /// </summary>
    /// <param name="site">The site's row.</param>
    /// <param name="tables">The tables as they are defined now.</param>
    /// <param name="ask">Requests a page from the site.</param>
    /// <param name="stop">Cancels the copy.</param>
    public async Task RunAsync(SiteRow site, IReadOnlyList<LinkedTable> tables, Func<string, Task<SitePage>> ask, CancellationToken stop)
    {
        var here = tables.Select(static table => table.Here).ToList();
        using (var rows = local.Store.Read())
        {
            _isFirst ??= here.TrueForAll(table => rows.SizeOf(table.Name).Rows == 0);
        }

        // The copy must make progress whatever clients do, so it takes its memory without waiting.
        using var memory = local.Transfers.Open();
        while (_table < copies.Count)
        {
            // Fetch the next page while the previous one is applied.
            var asked = ask(QueryOf(Table, revision, _after));
            await Task.WhenAll(asked, ApplyAsync());
            var page = await asked;
            if (page.Head.Next == 0 || page.Head.Site.Id != source)
            {
                IsOutrun = true;
                return;
            }

            if (_after.Length == 0 && HeardChanges.ForgottenOf(local, here[_table], page.Head) is { } forgotten)
            {
                _forgotten.Add(forgotten);
            }

            Gather(page, tables[_table]);
            memory.Resize(_gathered.Bytes);
            _mark = page.Head.Last;
            (_table, _after) = page.Head.After is { } after ? (_table, after) : (_table + 1, []);
        }

        await ApplyAsync();
        _forgotten.ForEach(_gathered.Add);
        _forgotten.Clear();
        site = site with
        {
            Position = revision,
            Mark = _mark,
            Copied = [.. site.Copied.Where(old => copies.All(copy => copy.Table != old.Table)), .. copies],
            Compared = site.Compared ?? new ComparedRows(0, local.Now),
        };
        await _gathered.ApplyRestAsync(local, site, here, stop);

        async Task ApplyAsync() => site = await _gathered.ApplyFullAsync(local, site, here, stop);
    }

    private void Gather(SitePage page, LinkedTable table)
    {
        using var rows = local.Store.Read();
        var now = local.Now;
        foreach (var change in HeardChanges.ListOf(page.Changes))
        {
            var record = HeardChanges.CheckCopied(change, table.Here, now, rows);
            if (_isFirst == true || HeardChanges.IsNew(rows, table.Here, change.Kind, record))
            {
                _gathered.Add(rows, change, record);
                _gathered.MayCut();
            }
        }

        if (_isFirst == true && (page.Head.After is not null || _table + 1 < copies.Count))
        {
            _gathered.Cut();
        }
    }
}
