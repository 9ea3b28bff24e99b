namespace RaftCluster.Replica.Storage;

/// <summary>
/// The device's local edits to rows, stored until they are rejected or come back through the feed. All edits of a row
/// are also combined into one <see cref="Top"/> (in the SQLite table <c>tops</c>), so a read costs the same however
/// many there are.
/// </summary>
internal sealed class LocalEdits(SqliteFile file, ClusterRows rows)
{
    public void Add(long write, ReplicaChange change)
    {
        var row = new ReplicaKey(change.Table, change.Key);
        var edit = Top.Of(change);
        file.Run(
            "INSERT INTO edits VALUES ($1, $2, $3, NULL, $4, $5)",
            row.Table,
            row.Key,
            write,
            edit.Changed,
            edit.Value
        );
        var below = file.Query("SELECT changed, value FROM tops WHERE tbl = $1 AND key = $2", row.Table, row.Key)
            .Select(static top => new Top(top[0] as string, top[1] as byte[]))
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
        DropReached();
    }

    /// <summary>Removes the edits of the given writes.</summary>
    public void Drop(IEnumerable<long> writes) =>
        Fold([
            .. writes.SelectMany(write =>
                file.Query("DELETE FROM edits WHERE write = $1 RETURNING tbl, key", write)
                    .Select(static row => new ReplicaKey(row.GetString(0), row.GetString(1)))
            ),
        ]);

    /// <summary>Drops the edits that the downloaded rows now include.</summary>
    public void DropReached()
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

        Fold([.. reached.Select(static edit => edit.Row)]);
    }

    /// <summary>
    /// Resets the revisions of applied edits after a restore, so that they stay until the next listing, whatever its
    /// revision.
    /// </summary>
    public void ForgetRevisions() => file.Run("UPDATE edits SET revision = 0 WHERE revision IS NOT NULL");

    private void Fold(HashSet<ReplicaKey> changed)
    {
        foreach (var row in changed)
        {
            Top? top = null;
            long newest = 0;
            foreach (
                var edit in file.Query(
                    "SELECT changed, value, write FROM edits WHERE tbl = $1 AND key = $2 ORDER BY write",
                    row.Table,
                    row.Key
                )
            )
            {
                var next = new Top(edit[0] as string, edit[1] as byte[]);
                top = top?.Then(next) ?? next;
                newest = edit.GetInt64(2);
            }

            Store(row, newest, top);
        }
    }

    private void Store(ReplicaKey row, long write, Top? top)
    {
        file.Touched.Add(row);
        if (top is null)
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
                top.Changed,
                top.Value
            );
        }
    }
}
