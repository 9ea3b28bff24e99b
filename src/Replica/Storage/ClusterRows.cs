namespace RaftCluster.Replica.Storage;

/// <summary>A row as a node sent it.</summary>
/// <param name="Key">The row's key.</param>
/// <param name="Value">Its JSON; null in a listing of keys, and for a row that a change removed.</param>
/// <param name="Revision">The revision of its last change.</param>
internal readonly record struct SentRow(string Key, byte[]? Value, long Revision);

/// <summary>The sync state of a scope: a table and key prefix that the device replicates.</summary>
/// <param name="Next">The first revision that the device lacks; null while its rows must be listed.</param>
/// <param name="Shape">The table's columns, used to present its rows; null before the first listing.</param>
internal sealed record ScopeState(long? Next, TableShape? Shape);

/// <summary>The progress of a full listing of a scope, saved so that it can be resumed.</summary>
/// <param name="History">Identifies the cluster's history that has the revision. A restore starts a new one.</param>
/// <param name="Revision">The revision at which it reads.</param>
/// <param name="Columns">The table's columns at the revision.</param>
/// <param name="After">The token of its next page.</param>
internal sealed record ListingProgress(string History, long Revision, string Columns, string After);

/// <summary>
/// The device's copy of the cluster's rows for each scope, with the scope's feed cursor. Only downloads write these
/// rows; local edits are stored separately.
/// </summary>
/// <remarks>
/// <code>
/// scopes(name, tbl, prefix, next, columns)            each scope's cursor (next) and its table's columns
/// rows(tbl, key, value, revision)                     the revision is 0 if a restore has made it meaningless
/// staged(scope, key, value, revision)                 the pages of an unfinished listing
/// listings(scope, history, revision, columns, token)  how far that listing is
/// </code>
/// Rows arrive in two ways. A listing replaces all rows of a scope: <see cref="Stage"/> collects its pages, and
/// <see cref="EndListing"/> moves them to <c>rows</c>. From then on <see cref="ApplyChanges"/> stores the batches of
/// the change feed. All methods that write run inside the caller's transaction.
/// </remarks>
/// <param name="file">The device's file.</param>
/// <param name="scopes">The scopes that the app asks for now. The file may still have those of an earlier run.</param>
internal sealed class ClusterRows(SqliteFile file, List<Scope> scopes)
{
    /// <summary>
    /// An SQL condition for the rows of table $1 whose keys start with $2. The byte FF sorts after all keys, because
    /// UTF-8 never contains it.
    /// </summary>
    private const string InScope = "tbl = $1 AND key >= $2 AND key < $2 || x'FF'";

    /// <summary>Selects the last of the first 256 staged keys of scope $1; NULL if none is staged.</summary>
    private const string LastKeyOfBatch =
        "SELECT max(key) FROM (SELECT key FROM staged WHERE scope = $1 ORDER BY key LIMIT 256)";

    // The scopes that the file has. The dictionary is replaced as a whole, so that any thread may read it.
    private volatile Dictionary<Scope, ScopeState> _states = [];

    /// <summary>A scope's state; that of a scope which was never listed if it is unknown.</summary>
    public ScopeState StateOf(Scope scope) =>
        _states.GetValueOrDefault(scope) ?? new ScopeState(Next: null, Shape: null);

    public TableShape? ShapeOf(string table) =>
        scopes
            .Where(scope => scope.Table == table)
            .Select(scope => StateOf(scope).Shape)
            .FirstOrDefault(static shape => shape is not null);

    /// <summary>Whether the device has a revision of a row, or never will because no scope covers the row.</summary>
    public bool HasReached(ReplicaKey row, long revision) =>
        scopes.Find(scope => scope.Covers(row.Table, row.Key)) is not { } scope || StateOf(scope).Next > revision;

    /// <summary>Reads the states of all scopes from the file into memory.</summary>
    public void Load()
    {
        var states = new Dictionary<Scope, ScopeState>();
        foreach (var row in file.Query("SELECT tbl, prefix, next, columns FROM scopes"))
        {
            var scope = new Scope(row.GetString(0), row.GetString(1));
            var text = row[3] as string;
            // Keep the parsed columns unless their text has changed.
            var parsed = StateOf(scope).Shape;
            var shape = text is null || parsed?.Text == text ? parsed : new TableShape(text);
            states[scope] = new ScopeState(Next: row[2] as long?, shape);
        }

        _states = states;
    }

    /// <summary>
    /// Stores the app's new scopes, and drops those that it no longer asks for, with their rows. Rows that another
    /// scope covers now stay.
    /// </summary>
    /// <returns>Whether it dropped a scope.</returns>
    public bool DropUnlistedScopes()
    {
        Load();
        scopes.ForEach(AddIfNew);
        var dropped = _states.Keys.Except(scopes).ToList();
        dropped.ForEach(ClearListing);
        dropped.ForEach(scope => file.Run("DELETE FROM scopes WHERE name = $1", scope.Name));
        dropped.ForEach(DeleteUncoveredRows);
        Load();
        return dropped.Count > 0;
    }

    /// <summary>
    /// Stores a scope, unless the file has it. It inherits the columns of the table's earlier scopes, if they agree, so
    /// that the rows which it takes over from them are presented as before.
    /// </summary>
    private void AddIfNew(Scope scope)
    {
        var shapes = _states.Where(old => old.Key.Table == scope.Table).Select(static old => old.Value.Shape?.Text);
        var shape = shapes.Distinct().ToList() is [var only] ? only : null;
        file.Run(
            "INSERT OR IGNORE INTO scopes VALUES ($1, $2, $3, NULL, $4)",
            scope.Name,
            scope.Table,
            scope.Prefix,
            shape
        );
    }

    /// <summary>Deletes the rows of a dropped scope that no remaining scope covers.</summary>
    private void DeleteUncoveredRows(Scope scope) =>
        file.Run(
            $"""
            DELETE FROM rows WHERE {InScope} AND NOT EXISTS (
                SELECT 1 FROM scopes s WHERE s.tbl = $1 AND key >= s.prefix AND key < s.prefix || x'FF')
            """,
            scope.Table,
            scope.Prefix
        );

    /// <summary>
    /// Called when the cluster has another history, as after a restore, so that the known revisions mean nothing. The
    /// rows stay readable, and every scope is listed again.
    /// </summary>
    public void ForgetRevisions()
    {
        file.Run("UPDATE rows SET revision = 0; UPDATE scopes SET next = NULL; DELETE FROM listings");
        Load();
    }

    /// <summary>
    /// Whether the scope's rows have known revisions, so that a listing of keys and revisions is enough to find the
    /// outdated ones.
    /// </summary>
    public bool HasRevisions(Scope scope) =>
        file.Value($"SELECT 1 FROM rows WHERE {InScope} AND revision > 0", scope.Table, scope.Prefix) is not null;

    /// <summary>Whether the device has a row at exactly this revision.</summary>
    public bool Has(string table, SentRow row) =>
        row.Revision.Equals(file.Value("SELECT revision FROM rows WHERE tbl = $1 AND key = $2", table, row.Key));

    /// <summary>Stores the changes of the feed together with its cursor.</summary>
    /// <param name="scope">The feed's scope.</param>
    /// <param name="from">Where the changes begin. Another reader may have stored some of them meanwhile.</param>
    /// <param name="changes">The changes, in order.</param>
    /// <param name="next">The first revision after the changes.</param>
    /// <returns>Whether a row suggests that the table's definition has changed.</returns>
    public bool ApplyChanges(Scope scope, long from, List<SentRow> changes, long next)
    {
        // Skip the changes if the scope must be listed first, if they would leave a gap, or if they are already stored.
        if (StateOf(scope) is not { Next: { } cursor, Shape: { } shape } || cursor < from || cursor >= next)
        {
            return false;
        }

        var anyMismatch = false;
        foreach (var (key, value, revision) in changes.Where(change => change.Revision >= cursor))
        {
            // The app is notified of the touched rows after the commit.
            file.Touched.Add(new ReplicaKey(scope.Table, key));
            if (value is null)
            {
                Remove(scope.Table, key);
                continue;
            }

            // Fit the row to the table's current columns. The device's version supplies those that it lacks.
            var normalized = shape.Normalize(value, () => Find(scope.Table, key), out var isMismatch);
            file.Run("INSERT OR REPLACE INTO rows VALUES ($1, $2, $3, $4)", scope.Table, key, normalized, revision);
            anyMismatch |= isMismatch;
        }

        SetCursor(scope, next, shape.Text);
        return anyMismatch;
    }

    /// <summary>
    /// Clears a scope's cursor so that it is listed again, because the cluster no longer has the changes from that
    /// revision on. A cursor that has moved meanwhile stays.
    /// </summary>
    public void ClearCursor(Scope scope, long from)
    {
        file.Run("UPDATE scopes SET next = NULL WHERE name = $1 AND next = $2", scope.Name, from);
        Load();
    }

    public void ClearListing(Scope scope) =>
        file.Run("DELETE FROM staged WHERE scope = $1; DELETE FROM listings WHERE scope = $1", scope.Name);

    public void SaveProgress(Scope scope, ListingProgress progress) =>
        file.Run(
            "INSERT OR REPLACE INTO listings VALUES ($1, $2, $3, $4, $5)",
            scope.Name,
            progress.History,
            progress.Revision,
            progress.Columns,
            progress.After
        );

    /// <summary>Returns the progress of the staged listing; null if there is none to resume.</summary>
    public ListingProgress? FindProgress(Scope scope) =>
        file.Query("SELECT history, revision, columns, token FROM listings WHERE scope = $1", scope.Name)
            .Select(static row => new ListingProgress(
                row.GetString(0),
                row.GetInt64(1),
                row.GetString(2),
                row.GetString(3)
            ))
            .FirstOrDefault();

    /// <summary>Stages a page of a listing. A row without a value is one that the device already has.</summary>
    public void Stage(Scope scope, List<SentRow> rows)
    {
        var name = scope.Name;
        foreach (var (key, value, revision) in rows)
        {
            file.Run("INSERT OR REPLACE INTO staged VALUES ($1, $2, $3, $4)", name, key, value, revision);
        }
    }

    /// <summary>Replaces a scope's rows by those that were listed, all at once.</summary>
    public void EndListing(Scope scope, long revision, string columns)
    {
        // Delete the rows that the listing lacks, and find those that it changes. The app is notified of both kinds
        // after the commit. The two queries run when their results are enumerated.
        var gone = file.Query(
            $"""
            DELETE FROM rows WHERE {InScope}
                AND NOT EXISTS (SELECT 1 FROM staged s WHERE s.scope = $3 AND s.key = rows.key) RETURNING key
            """,
            scope.Table,
            scope.Prefix,
            scope.Name
        );
        var different = file.Query(
            """
            SELECT s.key FROM staged s LEFT JOIN rows r ON r.tbl = $1 AND r.key = s.key
            WHERE s.scope = $2 AND s.value IS NOT NULL AND s.value IS NOT r.value
            """,
            scope.Table,
            scope.Name
        );
        file.Touched.UnionWith(gone.Concat(different).Select(row => new ReplicaKey(scope.Table, row.GetString(0))));

        // Move the staged rows in batches. Each batch reuses the pages that the previous one freed, so the file does
        // not grow to twice its size.
        while (file.Value(LastKeyOfBatch, scope.Name) is string last)
        {
            file.Run(
                """
                INSERT OR REPLACE INTO rows SELECT $1, key, value, revision FROM staged
                    WHERE scope = $2 AND key <= $3 AND value NOT NULL;
                DELETE FROM staged WHERE scope = $2 AND key <= $3
                """,
                scope.Table,
                scope.Name,
                last
            );
        }

        ClearListing(scope);
        SetCursor(scope, revision + 1, columns);
    }

    private byte[]? Find(string table, string key) =>
        file.Value("SELECT value FROM rows WHERE tbl = $1 AND key = $2", table, key) as byte[];

    private void Remove(string table, string key) =>
        file.Run("DELETE FROM rows WHERE tbl = $1 AND key = $2", table, key);

    private void SetCursor(Scope scope, long next, string columns)
    {
        file.Run("UPDATE scopes SET next = $2, columns = $3 WHERE name = $1", scope.Name, next, columns);
        Load();
    }
}
