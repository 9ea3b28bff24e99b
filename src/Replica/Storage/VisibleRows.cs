namespace RaftCluster.Replica.Storage;

internal sealed record VisibleRow(string Key, byte[] Value, bool IsPending);

/// <summary>Reads the cluster's rows with the device's own edits on top.</summary>
/// <remarks>
/// The app may read a long list slowly, while downloads change the rows. So <see cref="BeginList"/> copies all but the
/// first page to the temporary table <c>listed</c>, <see cref="TakePage"/> takes the further pages from there, and
/// <see cref="EndList"/> deletes the rest if the app stops early.
/// </remarks>
internal sealed class VisibleRows(SqliteFile file, ClusterRows rows)
{
    /// <summary>A page ends with the row that brings it to this many bytes.</summary>
    private const int PageBytes = 1 << 20;

    /// <summary>What a row takes in memory beside its value.</summary>
    private const int RowBytes = 128;

    /// <summary>
    /// Selects the keys of the table $1 from $2 up to $2 followed by $3. <c>rows</c> has the cluster's rows,
    /// <c>edits</c> the device's single edits, and <c>tops</c> the overlays: all edits of a row combined, with the
    /// number of the newest write.
    /// </summary>
    private const string RowsWithOverlays = """
        SELECT k.key, r.value, t.write, t.changed, t.value, e.revision
        FROM (SELECT key FROM rows WHERE tbl = $1 AND key BETWEEN $2 AND $2 || $3
            UNION SELECT key FROM tops WHERE tbl = $1 AND key BETWEEN $2 AND $2 || $3) k
        LEFT JOIN rows r ON r.tbl = $1 AND r.key = k.key
        LEFT JOIN tops t ON t.tbl = $1 AND t.key = k.key
        LEFT JOIN edits e ON e.tbl = $1 AND e.key = k.key AND e.write = t.write
        ORDER BY k.key
        """;

    /// <summary>Sorts behind every text, since no UTF-8 has this byte.</summary>
    private static readonly byte[] _afterAllKeys = [0xFF];

    private long _lastListId;

    public VisibleRow? Find(string table, string key) => Read(table, key, ending: "").FirstOrDefault();

    /// <summary>
    /// Reads the first page of a listing, and copies the rest to a temporary table so that all rows are from one
    /// moment.
    /// </summary>
    /// <returns>The page, and the id of the remaining rows if there are any.</returns>
    public (List<VisibleRow> Page, long? List) BeginList(string table, string prefix)
    {
        var page = new List<VisibleRow>();
        var bytes = 0L;
        var listId = (long?)null;
        foreach (var row in Read(table, prefix, _afterAllKeys))
        {
            if (bytes < PageBytes)
            {
                page.Add(row);
                bytes += RowBytes + row.Value.Length;
            }
            else
            {
                file.Run(
                    "INSERT INTO listed VALUES ($1, $2, $3, $4)",
                    listId ??= ++_lastListId,
                    row.Key,
                    row.Value,
                    row.IsPending
                );
            }
        }

        return (page, listId);
    }

    /// <summary>Takes the next page of a list; an empty one at its end.</summary>
    public List<VisibleRow> TakePage(long list)
    {
        var page = new List<VisibleRow>();
        var bytes = 0L;
        foreach (var row in file.Query("SELECT key, value, is_pending FROM listed WHERE list = $1 ORDER BY key", list))
        {
            page.Add(new VisibleRow(row.GetString(0), (byte[])row[1], row.GetBoolean(2)));
            bytes += RowBytes + page[^1].Value.Length;
            if (bytes >= PageBytes)
            {
                break;
            }
        }

        file.Run("DELETE FROM listed WHERE list = $1 AND key <= $2", list, page.LastOrDefault()?.Key);
        return page;
    }

    public void EndList(long list) => file.Run("DELETE FROM listed WHERE list = $1", list);

    /// <summary>
    /// Reads the rows from the key <paramref name="start"/> up to that key followed by <paramref name="ending"/>. An
    /// empty ending selects one key, and <see cref="_afterAllKeys"/> all keys with that prefix.
    /// </summary>
    private IEnumerable<VisibleRow> Read(string table, string start, object ending)
    {
        // The table's columns, if known. They fill in the defaults that the cluster will add to a row written here.
        var shape = rows.ShapeOf(table);
        foreach (var row in file.Query(RowsWithOverlays, table, start, ending))
        {
            var key = row.GetString(0);
            var stored = row[1] as byte[];
            var hasLocalEdits = !row.IsDBNull(2);
            if (!hasLocalEdits)
            {
                yield return new VisibleRow(key, stored!, IsPending: false);
                continue;
            }

            // The result is null if the edits have deleted the row.
            var overlay = new RowOverlay(Changed: row[3] as string, Value: row[4] as byte[]);
            if (overlay.ApplyTo(stored) is { } value)
            {
                // The row is pending until the cluster has given its newest edit a revision.
                var isPending = row.IsDBNull(5);
                yield return new VisibleRow(key, shape?.WithDefaults(value) ?? value, isPending);
            }
        }
    }
}
