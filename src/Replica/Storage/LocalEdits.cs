using Microsoft.Data.Sqlite;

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
/// <para>
/// An edit is one write's change to one row. <see cref="Add"/> stores it, and reads show it from then on. If the
/// cluster rejects the write, <see cref="Drop"/> removes the edit. If it applies the write at revision 7,
/// <see cref="Confirm"/> records that, and the edit stays until the download has passed 7. So the row never returns to
/// its old value in between. Each transaction checks only the edits that it can have made obsolete.
/// </para>
/// </remarks>
internal sealed class LocalEdits(SqliteFile file, ClusterRows rows)
{
    private readonly EditSpans _spans = new(file);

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
            .Select(RowOverlay.Read)
            .FirstOrDefault();
        Store(row, write, earlier?.Then(edit) ?? edit);
    }

    /// <summary>
    /// Records the revision at which the cluster applied a range of writes. Edits whose download has passed that
    /// revision already are dropped at once.
    /// </summary>
    public void Confirm(long first, long last, long revision) =>
        DropIfDownloaded(
            file.Query(
                """
                UPDATE edits SET revision = $3 WHERE write BETWEEN $1 AND $2 AND revision IS NULL
                RETURNING tbl, key, write, revision
                """,
                first,
                last,
                revision
            )
        );

    public void Drop(IEnumerable<long> writes) =>
        RebuildOverlays([
            .. writes.SelectMany(write =>
                file.Query("DELETE FROM edits WHERE write = $1 RETURNING tbl, key, write", write).Select(Edit.Read)
            ),
        ]);

    /// <summary>Drops the edits that the downloaded rows include, now that a cursor has passed revisions.</summary>
    /// <param name="from">The first of these revisions.</param>
    /// <param name="next">The first revision after them.</param>
    public void DropDownloaded(long from, long next) =>
        DropIfDownloaded(
            file.Query("SELECT tbl, key, write, revision FROM edits WHERE revision >= $1 AND revision < $2", from, next)
        );

    /// <summary>
    /// Called after a restore, when the revisions of applied edits belong to the former history. With revision 0, they
    /// stay until their scope is listed again, and are then dropped, whatever that listing's revision is.
    /// </summary>
    public void ForgetRevisions() => file.Run("UPDATE edits SET revision = 0 WHERE revision IS NOT NULL");

    /// <summary>Drops those of a query's edits that were downloaded. The revision is its fourth column.</summary>
    private void DropIfDownloaded(IEnumerable<SqliteDataReader> applied)
    {
        var reached = applied
            .Select(static row => (Edit: Edit.Read(row), Revision: row.GetInt64(3)))
            .Where(confirmed => rows.HasReached(confirmed.Edit.Row, confirmed.Revision))
            .Select(static confirmed => confirmed.Edit)
            .ToList();
        foreach (var (row, write) in reached)
        {
            file.Run("DELETE FROM edits WHERE tbl = $1 AND key = $2 AND write = $3", row.Table, row.Key, write);
        }

        RebuildOverlays(reached);
    }

    /// <summary>
    /// Combines the remaining edits of each row again, because an edit can't be taken out of an overlay.
    /// </summary>
    private void RebuildOverlays(List<Edit> removed)
    {
        foreach (var writes in removed.GroupBy(static edit => edit.Row, static edit => edit.Write))
        {
            var (overlay, newest) = _spans.CombineAfterRemoval(writes.Key, writes.Min(), writes.Max());
            Store(writes.Key, newest, overlay);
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

    /// <summary>Identifies what one write did to one row.</summary>
    private readonly record struct Edit(ReplicaKey Row, long Write)
    {
        public static Edit Read(SqliteDataReader row) =>
            new(new ReplicaKey(row.GetString(0), row.GetString(1)), row.GetInt64(2));
    }
}
