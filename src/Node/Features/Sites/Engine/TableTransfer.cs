using System.Globalization;
using RaftCluster.StateMachine.Idempotency;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Runs the initial copy of tables from another site, which <see cref="InitialCopies"/> has decided on (step 4 of
/// <see cref="SiteLink"/>). All pages (responses) are read as of one revision of that site, or the link would not know
/// from where to follow its changes. The copy remembers its position, so it resumes after a broken connection.
/// </summary>
/// <remarks>
/// If the tables are all empty here, they are filled page by page. Otherwise the rows that this site lacks are buffered
/// and applied in one revision, so that readers never see only a part of a transaction. Only differences that exceed
/// the buffer are split.
/// <para>
/// Example: site A copies <c>orders</c> as of revision 500 of B. The last entry of the copy stores the position 500,
/// and marks the table as copied. The link then follows the changes of B from revision 501.
/// </para>
/// </remarks>
/// <param name="sourceId">The other site's id.</param>
/// <param name="revision">The other site's revision at which the tables are read.</param>
/// <param name="copies">
/// The tables to copy, each with the ids of its sharings at both sites. When the copy ends, they are added to the list
/// <c>Copied</c> in this cluster's row about the other site.
/// </param>
/// <param name="links">How many links may copy them at once, and so share the memory budget.</param>
internal sealed class TableTransfer(
    LocalSite local,
    ulong sourceId,
    long revision,
    IReadOnlyList<CopiedTable> copies,
    int links
)
{
    /// <summary>
    /// Differences beyond this size are applied in chunks, because one large revision delays all writes of the cluster.
    /// </summary>
    private const int MaxBufferedBytes = 32 << 20;

    /// <summary>
    /// The changes to apply, in chunks that each become one revision. A chunk is limited to this link's share of the
    /// memory budget for copies (<c>Transfers</c>).
    /// </summary>
    private readonly ChangeChunks _buffered = new(Math.Min(MaxBufferedBytes, local.Transfers.Maximum / links));

    /// <summary>
    /// For each table, the version vector that covers the tombstones which the other site has removed. They are applied
    /// after all rows, because a merge takes a missing row for deleted if such a vector covers its version.
    /// </summary>
    private readonly List<SiteChange> _forgottenTombstones = [];

    /// <summary>The other site's transaction at the revision, stored so that its rollback can be detected.</summary>
    private LinkPosition? _markAtRevision;

    /// <summary>
    /// Whether all tables were empty here when the copy first started; null before that. A resumed copy keeps the
    /// value, because it would find its own rows.
    /// </summary>
    private bool? _wereTablesEmpty;

    /// <summary>Whether <see cref="RecentCopies"/> has this copy. One that brings no row is not recorded.</summary>
    private bool _isRecorded;

    private int _tableIndex;

    /// <summary>Where the previous page of the current table ended; empty before its first page.</summary>
    private byte[] _bookmark = [];

    public long Revision => revision;

    /// <summary>Whether the tables were empty here, or a page has had a row that is missing.</summary>
    public bool LacksRows
    {
        get => field || _wereTablesEmpty == true;
        private set;
    }

    /// <summary>The table that is being copied; the last one once all pages have arrived.</summary>
    public string Table => copies[Math.Min(_tableIndex, copies.Count - 1)].Table;

    /// <summary>
    /// Whether the other site lost that revision before the copy was complete, by a compaction or by going back.
    /// </summary>
    public bool IsRevisionCompacted { get; private set; }

    /// <summary>
    /// The query string for the page of a table after a bookmark, which is where the previous page ended.
    /// </summary>
    public static string QueryOf(string table, long revision, byte[] after) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"copy={table}&at={revision}&after={Uri.EscapeDataString(Convert.ToBase64String(after))}"
        );

    /// <summary>
    /// Whether an interrupted copy may resume: the other site has the same id, and the tables and their sharings are
    /// the same.
    /// </summary>
    public bool Matches(SiteRow site, IEnumerable<LinkedTable> tables) =>
        site.Id == sourceId && tables.Select(static table => table.CopyRecord).SequenceEqual(copies);

    /// <summary>
    /// Copies the remaining pages, and records the tables as copied in the site's row. It ends early if the other site
    /// has lost the revision, and then sets <see cref="IsRevisionCompacted"/>. After an exception, a new call resumes.
    /// </summary>
    /// <param name="site">This cluster's row about the other site, which has the link's position.</param>
    /// <param name="tables">The tables as they are defined now.</param>
    /// <param name="fetch">Requests a page from the other site, given the query string.</param>
    public async Task RunAsync(
        SiteRow site,
        IReadOnlyList<LinkedTable> tables,
        Func<string, Task<SitePage>> fetch,
        CancellationToken stop
    )
    {
        LacksRows |= site.IsFilling;
        var localTables = tables.Select(static table => table.Local).ToList();
        using (var rows = local.Store.Read())
        {
            _wereTablesEmpty ??= localTables.TrueForAll(table => rows.SizeOf(table.Name).Rows == 0);
        }

        // The buffer counts against the memory budget, but never waits for it, so clients can't stall the copy.
        using var memory = local.Transfers.Open();
        while (_tableIndex < copies.Count)
        {
            // Fetch the next page while the previous one is applied.
            var fetching = fetch(QueryOf(Table, revision, _bookmark));
            await Task.WhenAll(fetching, ApplyEndedChunksAsync());
            var page = await fetching;

            // After a rollback, the revision has other rows than those that the earlier pages had.
            var hasSourceGoneBack =
                page.Head.Site.Id != sourceId || LinkPosition.Differ(_markAtRevision, page.Head.Last);
            if (page.Head.Next == PageHead.Compacted || hasSourceGoneBack)
            {
                IsRevisionCompacted = true;
                return;
            }

            var missing = FindMissing(page, tables[_tableIndex]);
            if (!_isRecorded && missing.Exists(static one => one.Change.Kind == SiteChangeKind.Row))
            {
                await local.RecordCopyAsync(site, localTables, stop);
                (_isRecorded, LacksRows) = (true, true);
            }

            CollectForgotten(page.Head, tables[_tableIndex]);
            Buffer(missing, page.Head);
            memory.Resize(_buffered.Bytes);
            MovePast(page.Head);
        }

        // The last entry applies the remaining rows, and records the tables as copied.
        await ApplyEndedChunksAsync();
        _forgottenTombstones.ForEach(_buffered.Add);
        _forgottenTombstones.Clear();
        await _buffered.ApplyLastAsync(local, WithCopyCompleted(site), localTables, stop);

        // Applies the chunks that have ended; the one that is still being filled stays. Each entry also rewrites the
        // site's row, on the condition that it is unchanged, so the next one needs the row with its new revision.
        async Task ApplyEndedChunksAsync() =>
            site = await _buffered.ApplyEndedAsync(local, site with { IsFilling = LacksRows }, localTables, stop);
    }

    /// <summary>Keeps the vector of forgotten tombstones from a table's first page, if it adds anything here.</summary>
    private void CollectForgotten(PageHead head, LinkedTable table)
    {
        var isFirstPage = _bookmark.Length == 0;
        if (isFirstPage && IncomingChanges.ForgottenTombstonesChange(local, table.Local, head) is { } forgotten)
        {
            _forgottenTombstones.Add(forgotten);
        }
    }

    /// <summary>Moves to the table's next page, or after its last one to the next table.</summary>
    private void MovePast(PageHead head)
    {
        // Last is the transaction at the copied revision. After is the bookmark, and null on a table's last page.
        _markAtRevision = head.Last;
        if (head.After is { } bookmark)
        {
            _bookmark = bookmark;
        }
        else
        {
            _tableIndex++;
            _bookmark = [];
        }
    }

    /// <summary>
    /// The site's row after the copy. Its list forgets earlier copies of the same tables. <c>IdleSince</c> and
    /// <c>Relayed</c> date from before the copy, and don't cover the new tables. Later pages of the log set them again.
    /// </summary>
    private SiteRow WithCopyCompleted(SiteRow site) =>
        site with
        {
            Position = revision,
            Mark = _markAtRevision,
            IdleSince = null,
            IsFilling = false,
            Relayed = null,
            Copied = [.. site.Copied.Where(old => copies.All(copy => copy.Table != old.Table)), .. copies],
            // The first copy counts as a comparison, so that the next one is due only after a full period.
            Compared = site.Compared ?? new ComparedRows(Round: 0, Ended: local.Now),
        };

    /// <summary>Validates a page, and returns the changes that this site lacks. Empty tables lack all.</summary>
    private List<(SiteChange Change, SharedRecord Record)> FindMissing(SitePage page, LinkedTable table)
    {
        using var rows = local.Store.Read();
        return
        [
            .. IncomingChanges
                .ParseList(page.Changes)
                .Select(change => (Change: change, Record: IncomingChanges.ParseAndValidateCopied(change, table.Local)))
                .Where(one =>
                    _wereTablesEmpty == true || IncomingChanges.IsNew(rows, table.Local, one.Change.Kind, one.Record)
                ),
        ];
    }

    private void Buffer(List<(SiteChange Change, SharedRecord Record)> missing, PageHead head)
    {
        using var rows = local.Store.Read();
        foreach (var (change, record) in missing)
        {
            _buffered.Add(rows, change, record);
            _buffered.EndChunkIfFull();
        }

        // Empty tables are filled page by page. Only the very last page waits, to be applied with the site's row.
        var hasMorePages = head.After is not null || _tableIndex + 1 < copies.Count;
        if (_wereTablesEmpty == true && hasMorePages)
        {
            _buffered.EndChunk();
        }
    }
}
