using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Replication.Sites;

/// <content>
/// Reads a page of one table at one revision, for an initial copy or a comparison. The table is read in three stages,
/// each from another stored table. A page ends with a bookmark (<see cref="PageHead.After"/>), which the requesting
/// site sends back for the next page: one byte for the stage, followed by the last key that was read.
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

    /// <summary>Whether a bookmark is past all rows and tombstones.</summary>
    public static bool IsInLostVersions(byte[] after) => after is [(byte)Stage.Lost, ..];

    /// <summary>Reads a table as it was at a revision: its rows, its tombstones, and its lost versions.</summary>
    /// <param name="name">The table.</param>
    /// <param name="revision">The revision, at most the view's.</param>
    /// <param name="after">The bookmark of the previous page; empty for the first.</param>
    /// <param name="withLost">False to end before the lost versions.</param>
    /// <returns>Null when the table is not shared with the site.</returns>
    public SitePage? Copy(string name, long revision, byte[] after, bool withLost = true)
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
                // The tombstone stage reads the record of every row, and may send none of them. So its reads count
                // toward the page's limit.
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
            Last = HistoryMark.Of(_rows, revision),
        };
        // Forgotten tombstones can't be sent one by one, so the first page carries the vector that covers them.
        if (isFirstPage && SharedRows.Forgotten(_rows, table, revision) is { Origins.IsEmpty: false } forgotten)
        {
            return head with { Forgotten = new SharedRecord(Key: default, RowVersions.Of(forgotten, [])).ToArray() };
        }

        return head;
    }

    private void AddCopiedRow(Table table, Stage stage, Row row, long revision)
    {
        switch (stage)
        {
            case Stage.Rows:
                // The value is in the row, and its version is in $versions. A row that was not written since the table
                // became shared has no record there, and counts as written by the base origin.
                var stored = _rows.Get(
                    SystemTables.Versions,
                    SharedRows.RecordKeyOf(table.Name, row.Key.Span),
                    revision
                );
                var record = SharedRows.Of(row.Key, stored?.Value, row.Value, table.Definition.Sharing.Base);
                Add(SiteChangeKind.Row, table, WithExpiryFromLease(record, row, revision));
                break;
            case Stage.Tombstones when SharedRecord.Read(row.Value) is { Versions.Newest.IsDelete: true } removed:
                Add(SiteChangeKind.Row, table, removed);
                break;
            case Stage.Lost:
                // The stored Sender is the site from which this site copied the version. That is local information, so
                // it is cleared.
                Add(SiteChangeKind.Lost, table, ConflictRecord.Read(row.Value) with { Sender = 0 });
                break;
        }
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

        // The prefix is not taken from the bookmark, so a request can't reach into another table. Appending a zero byte
        // to the last key gives the next possible one.
        var prefix = stage == Stage.Rows ? [] : SharedRows.RecordKeyOf(table, []);
        byte[] start = [.. prefix, .. bookmark.AsSpan(1), 0];
        return keys with { Start = start };
    }
}
