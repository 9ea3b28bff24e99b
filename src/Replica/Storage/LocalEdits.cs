namespace RaftCluster.Replica.Storage;

/// <summary>
/// The device's local edits to rows, stored until they are rejected or come back through the feed. All edits of a row
/// are also combined into one <see cref="RowOverlay"/> (in the SQLite table <c>tops</c>), so a read costs the same
/// however many there are.
/// </summary>
/// <remarks>
/// <code>
/// edits(tbl, key, write, revision, changed, value)
/// tops(tbl, key, write, changed, value)
/// </code>
/// <c>write</c> is the number of the app's write, and in <c>tops</c> that of the newest. <c>revision</c> is where the
/// cluster applied it, and NULL until then. <c>changed</c> and <c>value</c> are the two parts of an overlay.
/// </remarks>
internal sealed class LocalEdits(SqliteFile file, ClusterRows rows)
{
    /// <summary>Stores an edit, and puts it on top of the row's overlay.</summary>
    public void Add(long write, ReplicaChange change)
    {
        var row = new ReplicaKey(change.Table, change.Key);
        var edit = RowOverlay.Of(change);
        file.Run(
            "INSERT INTO edits VALUES ($1, $2, $3, NULL, $4, $5)",
            row.Table,
            row.Key,
            write,
            edit.Changed,
            edit.Value
        );
        var earlier = file.Query("SELECT changed, value FROM tops WHERE tbl = $1 AND key = $2", row.Table, row.Key)
            .Select(static overlay => new RowOverlay(overlay[0] as string, overlay[1] as byte[]))
            .FirstOrDefault();
        Store(row, write, earlier?.Then(edit) ?? edit);
    }

    /// <summary>Records the revision at which a range of writes was applied.</summary>
    public void Confirm(long first, long last, long revision)
    {
        file.Run(
            "UPDATE edits SET revision = $3 WHERE write BETWEEN $1 AND $2 AND revision IS NULL",
            first,
            last,
            revision
        );
        DropDownloaded();
    }

    /// <summary>Removes the edits of the given writes.</summary>
    public void Drop(IEnumerable<long> writes) =>
        RebuildOverlays([
            .. writes.SelectMany(write =>
                file.Query("DELETE FROM edits WHERE write = $1 RETURNING tbl, key", write)
                    .Select(static row => new ReplicaKey(row.GetString(0), row.GetString(1)))
            ),
        ]);

    /// <summary>Drops the edits that the downloaded rows now include.</summary>
    public void DropDownloaded()
    {
        var reached = file.Query("SELECT tbl, key, write, revision FROM edits WHERE revision IS NOT NULL")
            .Select(static row =>
                (Row: new ReplicaKey(row.GetString(0), row.GetString(1)), Write: row.GetInt64(2), At: row.GetInt64(3))
            )
            .Where(edit => rows.HasReached(edit.Row, edit.At))
            .ToList();
        foreach (var (row, write, _) in reached)
        {
            file.Run("DELETE FROM edits WHERE tbl = $1 AND key = $2 AND write = $3", row.Table, row.Key, write);
        }

        RebuildOverlays([.. reached.Select(static edit => edit.Row)]);
    }

    /// <summary>
    /// Called after a restore, when the revisions of applied edits belong to the former history. With revision 0, they
    /// stay until their scope is listed again, and are then dropped, whatever that listing's revision is.
    /// </summary>
    public void ForgetRevisions() => file.Run("UPDATE edits SET revision = 0 WHERE revision IS NOT NULL");

    /// <summary>
    /// Combines the remaining edits of each row again, because an edit can't be taken out of an overlay.
    /// </summary>
    private void RebuildOverlays(HashSet<ReplicaKey> changed)
    {
        foreach (var row in changed)
        {
            RowOverlay? overlay = null;
            long newest = 0;
            foreach (
                var edit in file.Query(
                    "SELECT changed, value, write FROM edits WHERE tbl = $1 AND key = $2 ORDER BY write",
                    row.Table,
                    row.Key
                )
            )
            {
                var next = new RowOverlay(edit[0] as string, edit[1] as byte[]);
                overlay = overlay?.Then(next) ?? next;
                newest = edit.GetInt64(2);
            }

            Store(row, newest, overlay);
        }
    }

    /// <summary>Stores a row's overlay, or removes it if it is null.</summary>
    private void Store(ReplicaKey row, long write, RowOverlay? overlay)
    {
        // Record that the row may read differently now.
        file.Touched.Add(row);
        if (overlay is null)
        {
            file.Run("DELETE FROM tops WHERE tbl = $1 AND key = $2", row.Table, row.Key);
        }
        else
        {
            file.Run(
                "INSERT OR REPLACE INTO tops VALUES ($1, $2, $3, $4, $5)",
                row.Table,
                row.Key,
                write,
                overlay.Changed,
                overlay.Value
            );
        }
    }
}
