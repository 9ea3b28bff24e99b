namespace RaftCluster.Replica.Storage;

/// <summary>
/// The device's local edits to rows, stored until they are rejected or come back through the feed. All edits of a row
/// are also combined into one <see cref="RowOverlay"/> (in the SQLite table <c>tops</c>), so a read costs the same
/// however many there are.
/// </summary>
internal sealed class LocalEdits(SqliteFile file, ClusterRows rows)
{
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
        var below = file.Query("SELECT changed, value FROM tops WHERE tbl = $1 AND key = $2", row.Table, row.Key)
            .Select(static overlay => new RowOverlay(overlay[0] as string, overlay[1] as byte[]))
            .FirstOrDefault();
        Store(row, write, below?.Then(edit) ?? edit);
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
    /// Resets the revisions of applied edits after a restore, so that they stay until the next listing, whatever its
    /// revision.
    /// </summary>
    public void ForgetRevisions() => file.Run("UPDATE edits SET revision = 0 WHERE revision IS NOT NULL");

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

    private void Store(ReplicaKey row, long write, RowOverlay? overlay)
    {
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
