using System.Globalization;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Sites;

/// <summary>
/// Copies tables from another site, all as they were at one of its revisions. It keeps its place, so a link that broke goes on where it was.
/// </summary>
/// <remarks>
/// A table that is empty here fills page by page. For others the rows that differ are gathered and applied in one revision, so that readers
/// see no part of a transaction without the rest.
/// </remarks>
/// <param name="local">This cluster.</param>
/// <param name="source">The other site's id.</param>
/// <param name="revision">Its revision.</param>
/// <param name="copies">The tables.</param>
/// <param name="links">How many links may copy them at once.</param>
internal sealed class TableTransfer(
    LocalSite local, ulong source, long revision, IReadOnlyList<CopiedTable> copies, int links)
{
    /// <summary>Differences beyond this size are applied in parts: one revision holds up all writes of the cluster.</summary>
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

    /// <summary>Whether the other site dropped that revision before the copy was complete.</summary>
    public bool IsOutrun { get; private set; }

    /// <summary>Asks for the page of a table behind a place.</summary>
    public static string QueryOf(string table, long revision, byte[] after) => string.Create(
        CultureInfo.InvariantCulture,
        $"copy={table}&at={revision}&after={Uri.EscapeDataString(Convert.ToBase64String(after))}");

    /// <summary>Whether it copies these tables from this site.</summary>
    public bool IsOf(SiteRow site, IEnumerable<LinkedTable> tables) => site.Id == source && tables.Select(static table => table.Copy).SequenceEqual(copies);

    /// <summary>Copies the rest, and notes the tables in the site's row. It ends early when the other site has dropped the revision.</summary>
    /// <param name="site">The site's row.</param>
    /// <param name="tables">The tables as they are defined now.</param>
    /// <param name="ask">Asks the site for a page.</param>
    /// <param name="stop">Gives up.</param>
    public async Task RunAsync(SiteRow site, IReadOnlyList<LinkedTable> tables, Func<string, Task<SitePage>> ask, CancellationToken stop)
    {
        var here = tables.Select(static table => table.Here).ToList();
        using (var rows = local.Store.Read())
        {
            _isFirst ??= here.TrueForAll(table => rows.SizeOf(table.Name).Rows == 0);
        }

        // A copy must go on whatever clients do, so they give way to it.
        using var memory = local.Transfers.Open();
        while (_table < copies.Count)
        {
            // The next page comes while the last one is applied.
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
