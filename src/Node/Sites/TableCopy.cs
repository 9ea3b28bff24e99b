using System.Buffers;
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
internal sealed class TableCopy(LocalSite local, ulong source, long revision, IReadOnlyList<CopiedTable> copies)
{
    /// <summary>Differences beyond this size are applied in parts: one revision holds up all writes of the cluster.</summary>
    private const int MostGathered = 32 << 20;

    private readonly ArrayBufferWriter<byte> _gathered = new();
    private bool? _isFirst;
    private int _table;
    private byte[] _after = [];

    /// <summary>The revision of the other site at which the tables are read.</summary>
    public long Revision => revision;

    /// <summary>The table that is being copied.</summary>
    public string Table => copies[Math.Min(_table, copies.Count - 1)].Table;

    /// <summary>Whether the other site dropped that revision before the copy was complete.</summary>
    public bool IsOutrun { get; private set; }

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

        while (_table < copies.Count)
        {
            // The next page comes while the last one is applied.
            var asked = ask(string.Create(CultureInfo.InvariantCulture, $"copy={Table}&at={revision}&after={Uri.EscapeDataString(Convert.ToBase64String(_after))}"));
            await Task.WhenAll(asked, _gathered.WrittenCount > (_isFirst.Value ? 0 : MostGathered) ? ApplyAsync() : Task.CompletedTask);
            var page = await asked;
            if (page.Head.Next == 0 || page.Head.Site.Id != source)
            {
                IsOutrun = true;
                return;
            }

            Gather(page, tables[_table]);
            (_table, _after) = page.Head.After is { } after ? (_table, after) : (_table + 1, []);
        }

        site = site with { Position = revision, Copied = [.. site.Copied.Where(old => copies.All(copy => copy.Table != old.Table)), .. copies] };
        await ApplyAsync();

        async Task ApplyAsync()
        {
            site = await local.ApplyAsync(site, _gathered.WrittenMemory, here, stop);
            _gathered.ResetWrittenCount();
        }
    }

    private void Gather(SitePage page, LinkedTable table)
    {
        using var rows = local.Store.Read();
        var now = local.Now;
        foreach (var change in SiteChange.ReadAll(page.Changes))
        {
            var record = change.Table == table.Here.Name
                ? HeardChanges.Check(change, table.Here, now)
                : throw new LinkFault(LinkReason.Malformed, $"it tells of rows of {change.Table} in the copy of {table.Here.Name}");
            if (_isFirst == true || HeardChanges.IsNew(rows, table.Here, change.Kind, record))
            {
                change.WriteTo(_gathered);
            }
        }
    }
}
