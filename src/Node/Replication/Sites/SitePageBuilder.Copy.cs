using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// Reads a page of one table at one revision, for an initial copy or a comparison. The table is read in three stages,
/// each from another stored table. A page ends with a bookmark (<see cref="PageHead.After"/>), which the requesting
/// site sends back for the next page: one byte for the stage, followed by the last key that was read.
/// <para>
/// SitePageBuilder.cs declares the page's limits and state. <c>_rows</c> is the read view, <c>_tables</c> has the
/// tables that are shared with the requesting site, and <c>_head</c> is the page's head. <c>Add</c> appends a record to
/// the buffer <c>_changes</c>, and <c>PageOf</c> makes a page of that buffer and a head.
/// </para>
/// </content>
internal sealed partial class SitePageBuilder
{
    private enum Stage : byte
    {
        /// <summary>The rows that exist, from the table itself.</summary>
        Rows,

        /// <summary>The deleted rows, which only have a record in <c>$versions</c>.</summary>
        Tombstones,

        /// <summary>The lost versions, from <c>$conflicts</c>.</summary>
        Lost,
    }

    /// <summary>
    /// Whether the page has half the usual length of a page of changes, or reading more could make the request time
    /// out.
    /// </summary>
    private bool IsCopyPageFull => _changes.WrittenCount >= MaxBytes / 2 || _bytesRead >= MaxReadBytes;

    /// <summary>Whether a bookmark is past all rows and tombstones, which is where a comparison stops.</summary>
    public static bool IsInLostVersions(byte[] after) => after is [(byte)Stage.Lost, ..];

    /// <summary>Reads a table as it was at a revision: its rows, its tombstones, and its lost versions.</summary>
    /// <param name="name">The table.</param>
    /// <param name="revision">The revision, at most the view's.</param>
    /// <param name="after">The bookmark of the previous page; empty for the first.</param>
    /// <param name="withLost">False to end before the lost versions, which a comparison ignores.</param>
    /// <returns>Null when the table is not shared with the site.</returns>
    public SitePage? ReadTablePage(string name, long revision, byte[] after, bool withLost = true)
    {
        if (!_tables.TryGetValue(name, out var table))
        {
            return null;
        }

        if (revision < _rows.OldestRevision)
        {
            // The revision is compacted. A page without changes reports that, because the Next of its head still has
            // the initial value, PageHead.Compacted.
            return new SitePage(_head, Changes: default);
        }

        var head = BuildCopyHead(name, revision, isFirstPage: after.Length == 0);
        var scanned = 0;
        var lastStage = withLost ? Stage.Lost : Stage.Tombstones;
        // An empty bookmark starts with the first stage.
        for (var stage = (Stage)after.FirstOrDefault(); stage <= lastStage; stage++)
        {
            foreach (var row in _rows.Range(StoredTableOf(stage, name), KeysToRead(stage, name, after), revision))
            {
                AddCopiedRow(table, stage, row, revision);

                // The other stages send all that they read, so the page's length bounds their reads. This one reads the
                // record of every row, and may send none. So its reads have a limit of their own.
                _bytesRead += stage == Stage.Tombstones ? row.Value.Length : 0;
                if (++scanned == MaxScanned || IsCopyPageFull)
                {
                    return PageOf(head with { After = BookmarkOf(stage, name, row) });
                }
            }

            // The next stage starts at its first key.
            after = [];
        }

        return PageOf(head);
    }

    private PageHead BuildCopyHead(string table, long revision, bool isFirstPage)
    {
        // After the copy, the link follows the changes from Next on. Last identifies the copied revision's transaction,
        // so that the link notices if this site is rolled back.
        var head = _head with
        {
            Next = revision + 1,
            Last = LinkPosition.Of(_rows, revision),
        };

        // Forgotten tombstones are no longer stored. The first page carries the version vector that covers them, so
        // that the other site knows of those deletes. It is encoded as a record without a key or versions.
        if (isFirstPage && SharedRows.Forgotten(_rows, table, revision) is { Origins.IsEmpty: false } forgotten)
        {
            var vectorOnly = new SharedRecord(Key: default, RowVersions.Of(forgotten, []));
            return head with { Forgotten = vectorOnly.ToArray() };
        }

        return head;
    }

    private void AddCopiedRow(Table table, Stage stage, Row row, long revision)
    {
        switch (stage)
        {
            case Stage.Rows:
                Add(SiteChangeKind.Row, table, RecordOfLiveRow(table, row, revision));
                break;
            case Stage.Tombstones when SharedRecord.Read(row.Value) is { Versions.Newest.IsDelete: true } removed:
                // The other records in $versions are of rows that exist, which the first stage has sent.
                Add(SiteChangeKind.Row, table, removed);
                break;
            case Stage.Lost:
                // The stored Sender is the site from which this site copied the version. That is local information, so
                // it is cleared.
                Add(SiteChangeKind.Lost, table, ConflictRecord.Read(row.Value) with { Sender = 0 });
                break;
        }
    }

    /// <summary>Assembles the record of a row that exists, from its value, its versions and its expiry.</summary>
    private SharedRecord RecordOfLiveRow(Table table, Row row, long revision)
    {
        // The value is in the row, and its versions are in $versions. A row that was not written since the table became
        // shared has nothing there. It counts as written by the base origin, and only its lease has its expiry.
        var stored = _rows.Get(SystemTables.Versions, SharedRows.RecordKeyOf(table.Name, row.Key.Span), revision);
        var record = SharedRows.Of(row.Key, stored?.Value, row.Value, baseOrigin: table.Definition.Sharing.Base);
        return WithExpiryFromLease(record, row, revision);
    }

    private static string StoredTableOf(Stage stage, string table) =>
        stage switch
        {
            Stage.Rows => table,
            Stage.Tombstones => SystemTables.Versions,
            _ => SystemTables.Conflicts,
        };

    /// <summary>
    /// The bookmark after a row. Keys in the system tables start with the table's name and a zero byte, which it omits.
    /// </summary>
    private static byte[] BookmarkOf(Stage stage, string table, Row row)
    {
        var prefixLength = stage == Stage.Rows ? 0 : table.Length + 1;
        return [(byte)stage, .. row.Key.Span[prefixLength..]];
    }

    /// <summary>The keys of a stage that come after a bookmark.</summary>
    private static KeyRange KeysToRead(Stage stage, string table, byte[] bookmark)
    {
        var keys = stage == Stage.Rows ? KeyRange.All : SharedRows.KeysOf(table);
        var hasLastKey = bookmark.Length > 1;
        if (!hasLastKey)
        {
            return keys;
        }

        // Put back the prefix that BookmarkOf has omitted. It does not come from the request, so a forged bookmark
        // can't reach into another table. Appending a zero byte to the last key gives the next possible one.
        var prefix = stage == Stage.Rows ? [] : SharedRows.RecordKeyOf(table, []);
        byte[] start = [.. prefix, .. bookmark.AsSpan(1), 0];
        return keys with { Start = start };
    }
}
