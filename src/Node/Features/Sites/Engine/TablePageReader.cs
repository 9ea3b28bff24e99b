using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Reads a page (one response) of a shared table at one revision, for another site that copies the table or compares it
/// with its own. The table is read in three stages, each from another stored table. A page ends with a bookmark
/// (<see cref="PageHead.After"/>), which the requesting site sends back for the next page: one byte for the stage,
/// followed by the last key that was read.
/// </summary>
/// <param name="revision">At most that of <paramref name="rows"/>.</param>
/// <param name="page">Collects the records.</param>
internal sealed class TablePageReader(IRowReader rows, Table table, long revision, SitePageBuilder page)
{
    private const int MaxBytes = SitePageBuilder.MaxBytes / 2;

    private enum Stage : byte
    {
        /// <summary>The rows that exist, from the table itself.</summary>
        Rows,

        /// <summary>The deleted rows, which only have a record in <c>$versions</c>.</summary>
        Tombstones,

        /// <summary>The versions that lost a conflict, from <c>$conflicts</c>.</summary>
        Lost,
    }

    /// <summary>Whether a bookmark is past all rows and tombstones, which is where a comparison stops.</summary>
    public static bool IsInLostVersions(byte[] after) => after is [(byte)Stage.Lost, ..];

    /// <summary>Reads the rows, the tombstones, and the lost versions.</summary>
    /// <param name="after">The bookmark of the previous page; empty for the first.</param>
    /// <param name="withLost">False to end before the lost versions, which a comparison ignores.</param>
    public SitePage Read(byte[] after, bool withLost)
    {
        if (revision < rows.OldestRevision || rows.Gaps.Find(revision) is not null)
        {
            // The revision is compacted. A page without changes reports that, because the Next of its head still has
            // the initial value, PageHead.Compacted.
            return new SitePage(page.Head, Changes: default);
        }

        var head = BuildHead(isFirstPage: after.Length == 0);
        var (scanned, bytesRead) = (0, 0L);
        var lastStage = withLost ? Stage.Lost : Stage.Tombstones;
        // An empty bookmark starts with the first stage.
        for (var stage = (Stage)after.FirstOrDefault(); stage <= lastStage; stage++)
        {
            foreach (var row in rows.Range(StoredTableOf(stage), KeysToRead(stage, after), revision))
            {
                Add(stage, row);

                // The other stages send all that they read, so the page's length bounds their reads. This one reads the
                // record of every row, and may send none. So its reads have a limit of their own.
                bytesRead += stage == Stage.Tombstones ? row.Value.Length : 0;
                var isFull = page.Length >= MaxBytes || bytesRead >= SitePageBuilder.MaxReadBytes;
                if (++scanned == SitePageBuilder.MaxScanned || isFull)
                {
                    return page.PageOf(head with { After = BookmarkOf(stage, row) });
                }
            }

            // The next stage starts at its first key.
            after = [];
        }

        return page.PageOf(head);
    }

    private PageHead BuildHead(bool isFirstPage)
    {
        // After the copy, the link follows the changes from Next on. Last identifies the copied revision's transaction,
        // so that the link notices if this site is rolled back.
        var head = page.Head with
        {
            Next = revision + 1,
            Last = LinkPosition.Of(rows, revision),
        };

        // Tombstones that all sites had were removed (forgotten). The first page carries the version vector that covers
        // them, so that the other site knows of those deletes. It is encoded as a record without a key or versions.
        if (isFirstPage && SharedRows.Forgotten(rows, table.Name, revision) is { Origins.IsEmpty: false } forgotten)
        {
            var vectorOnly = new SharedRecord(Key: default, RowVersions.Of(forgotten, []));
            return head with { Forgotten = vectorOnly.ToArray() };
        }

        return head;
    }

    private void Add(Stage stage, Row row)
    {
        switch (stage)
        {
            case Stage.Rows:
                page.Add(SiteChangeKind.Row, table, RecordOfLiveRow(row));
                break;
            case Stage.Tombstones when SharedRecord.Read(row.Value) is { Versions.Newest.IsDelete: true } removed:
                // The other records in $versions are of rows that exist, which the first stage has sent.
                page.Add(SiteChangeKind.Row, table, removed);
                break;
            case Stage.Lost:
                // The stored Sender is the site from which this site copied the version. That is local information, so
                // it is cleared. An open conflict in $conflicts is read as a record without versions, which Add skips.
                page.Add(SiteChangeKind.Lost, table, ConflictRecord.Read(row.Value) with { Sender = 0 });
                break;
        }
    }

    /// <summary>Assembles the record of a row that exists, from its value, its versions and its expiry.</summary>
    private SharedRecord RecordOfLiveRow(Row row)
    {
        // The value is in the row, and its versions are in $versions. A row that was not written since the table became
        // shared has nothing there. It counts as written by the base origin, and only its lease has its expiry.
        var stored = rows.Get(SystemTables.Versions, SharedRows.RecordKeyOf(table.Name, row.Key.Span), revision);
        var record = SharedRows.Of(row.Key, stored?.Value, row.Value, baseOrigin: table.Definition.Sharing.Base);
        return page.WithExpiryFromLease(record, row, revision);
    }

    private string StoredTableOf(Stage stage) =>
        stage switch
        {
            Stage.Rows => table.Name,
            Stage.Tombstones => SystemTables.Versions,
            _ => SystemTables.Conflicts,
        };

    /// <summary>
    /// The bookmark after a row. Keys in the system tables start with the table's name and a zero byte, which it omits.
    /// </summary>
    private byte[] BookmarkOf(Stage stage, Row row)
    {
        var prefixLength = stage == Stage.Rows ? 0 : table.Name.Length + 1;
        return [(byte)stage, .. row.Key.Span[prefixLength..]];
    }

    /// <summary>The keys of a stage that come after a bookmark.</summary>
    private KeyRange KeysToRead(Stage stage, byte[] bookmark)
    {
        var keys = stage == Stage.Rows ? KeyRange.All : SharedRows.KeysOf(table.Name);
        var hasLastKey = bookmark.Length > 1;
        if (!hasLastKey)
        {
            return keys;
        }

        // Put back the prefix that BookmarkOf has omitted. It does not come from the request, so a forged bookmark
        // can't reach into another table. Appending a zero byte to the last key gives the next possible one.
        var prefix = stage == Stage.Rows ? [] : SharedRows.RecordKeyOf(table.Name, []);
        byte[] start = [.. prefix, .. bookmark.AsSpan(1), 0];
        return keys with { Start = start };
    }
}
