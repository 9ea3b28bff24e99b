using Microsoft.Data.Sqlite;

namespace RaftCluster.Replica.Storage;

/// <summary>A device's SQLite file and its prepared statements. For one thread at a time.</summary>
internal sealed class SqliteFile : IDisposable
{
    /// <summary>The file's <c>user_version</c>; docs/internals/formats/replica.md describes it.</summary>
    public const int Format = 1;

    /// <summary>The file's <c>application_id</c>: "RaCl".</summary>
    private const int ApplicationId = 0x5261436C;

    /// <summary>The error code <c>SQLITE_BUSY</c>: another connection has locked the file.</summary>
    private const int Busy = 5;

    /// <summary>
    /// The tables of a new file. <c>device</c> is one row with the device's id and its last upload number. <c>rows</c>
    /// has the downloaded rows, and <c>scopes</c> how far each download is. <c>writes</c> is the outbox, and
    /// <c>uploads</c> has the batches in which it is sent. <c>edits</c> has the local changes of rows that no download
    /// includes yet, and <c>tops</c> combines them into one for each row.
    /// </summary>
    private const string Tables = """
        CREATE TABLE device(id TEXT NOT NULL, number INTEGER NOT NULL, history TEXT, is_checked INTEGER NOT NULL,
            synced INTEGER);
        CREATE TABLE scopes(name TEXT PRIMARY KEY, tbl TEXT NOT NULL, prefix TEXT NOT NULL, next INTEGER, columns TEXT);
        CREATE TABLE rows(tbl TEXT, key TEXT, value BLOB NOT NULL, revision INTEGER NOT NULL,
            PRIMARY KEY(tbl, key)) WITHOUT ROWID;
        CREATE TABLE writes(seq INTEGER PRIMARY KEY AUTOINCREMENT, id TEXT NOT NULL, wins INTEGER NOT NULL,
            count INTEGER NOT NULL, state INTEGER NOT NULL, upload INTEGER, refusal BLOB, rows BLOB NOT NULL);
        CREATE INDEX writes_by_state ON writes(state, upload);
        CREATE TABLE uploads(seq INTEGER PRIMARY KEY AUTOINCREMENT, device TEXT NOT NULL, number INTEGER NOT NULL,
            hash TEXT NOT NULL, answered INTEGER, body BLOB);
        CREATE INDEX uploads_by_time ON uploads(answered);
        CREATE TABLE edits(tbl TEXT, key TEXT, write INTEGER, revision INTEGER, changed TEXT, value BLOB,
            PRIMARY KEY(tbl, key, write)) WITHOUT ROWID;
        CREATE INDEX edits_by_write ON edits(write);
        CREATE INDEX edits_by_revision ON edits(revision) WHERE revision IS NOT NULL;
        CREATE TABLE tops(tbl TEXT, key TEXT, write INTEGER NOT NULL, changed TEXT, value BLOB,
            PRIMARY KEY(tbl, key)) WITHOUT ROWID;
        """;

    /// <summary>
    /// The tables for a download of all rows of a scope, <c>seen</c> for the newest session token, and <c>owner</c> for
    /// the file's user. A file of this <see cref="Format"/> may lack them, so every open adds them if needed.
    /// </summary>
    private const string AddedTables = """
        CREATE TABLE IF NOT EXISTS seen(history TEXT NOT NULL, token TEXT NOT NULL, revision INTEGER NOT NULL);
        CREATE TABLE IF NOT EXISTS owner(issuer TEXT NOT NULL, subject TEXT NOT NULL);
        CREATE TABLE IF NOT EXISTS staged(scope TEXT, key TEXT, value BLOB, revision INTEGER NOT NULL,
            PRIMARY KEY(scope, key)) WITHOUT ROWID;
        CREATE TABLE IF NOT EXISTS listings(scope TEXT PRIMARY KEY, history TEXT NOT NULL, revision INTEGER NOT NULL,
            columns TEXT NOT NULL, token TEXT NOT NULL);
        """;

    /// <summary>
    /// <c>listed</c> holds the rest of a long list that the app is reading page by page. <c>spans</c> caches combined
    /// runs of a row's edits, so that its entry in <c>tops</c> is quickly rebuilt when an edit is removed.
    /// </summary>
    private const string TemporaryTables = """
        CREATE TEMP TABLE listed(list INTEGER, key TEXT, value BLOB NOT NULL, is_pending INTEGER NOT NULL,
            PRIMARY KEY(list, key)) WITHOUT ROWID;
        CREATE TEMP TABLE spans(tbl TEXT, key TEXT, first INTEGER, last INTEGER, changed TEXT, value BLOB,
            PRIMARY KEY(tbl, key, first, last)) WITHOUT ROWID;
        """;

    private readonly SqliteConnection _connection;
    private readonly Dictionary<string, SqliteCommand> _commands = new(ReferenceEqualityComparer.Instance);

    private SqliteFile(string path) =>
        _connection = new SqliteConnection(
            new SqliteConnectionStringBuilder
            {
                DataSource = Path.GetFullPath(path),
                // Without pooling, Dispose really closes the file. A locked file is given up after one second.
                Pooling = false,
                DefaultTimeout = 1,
            }.ToString()
        );

    /// <summary>
    /// The rows that may read differently once the open transaction is committed. The code that writes adds them, so
    /// that the app can be notified after the commit.
    /// </summary>
    public HashSet<ReplicaKey> Touched { get; private set; } = [];

    /// <summary>The connection, for the functions of SQLite that have no SQL.</summary>
    public SQLitePCL.sqlite3 Handle => _connection.Handle!;

    /// <exception cref="IOException">It can't be opened, is in use, or is no replica of this version.</exception>
    public static SqliteFile Open(string path)
    {
        var file = new SqliteFile(path);
        try
        {
            file.Initialize(path);
            return file;
        }
        catch (SqliteException failure)
        {
            file.Dispose();
            throw new IOException(
                failure.SqliteErrorCode == Busy
                    ? $"{path} is in use: only one replica can open a file at a time."
                    : $"{path} can't be opened as a replica: {failure.Message}",
                failure
            );
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Runs SQL statements whose parameters are <c>$1</c>, <c>$2</c> and so on. The text should be a constant, because
    /// prepared statements are cached by its reference.
    /// </summary>
    /// <returns>How many rows they changed.</returns>
    public int Run(string sql, params ReadOnlySpan<object?> values) => Command(sql, values).ExecuteNonQuery();

    /// <summary>The first value of a query; null if it has no row, or NULL.</summary>
    public object? Value(string sql, params ReadOnlySpan<object?> values) =>
        Command(sql, values).ExecuteScalar() is var value and not DBNull ? value : null;

    /// <summary>Goes through a query's rows. The same query must not run meanwhile.</summary>
    public IEnumerable<SqliteDataReader> Query(string sql, params object?[] values)
    {
        using var reader = Command(sql, values).ExecuteReader();
        while (reader.Read())
        {
            yield return reader;
        }
    }

    /// <summary>Runs work in a transaction, which is on disk when this returns.</summary>
    public T InTransaction<T>(Func<T> work)
    {
        // Clearing the set would take as long as the largest transaction has made it.
        Touched = [];
        Run("BEGIN");
        try
        {
            var result = work();
            Run("COMMIT");
            return result;
        }
        finally
        {
            // Roll back only if the transaction is still open (autocommit is off). After some errors, such as a full
            // disk, SQLite has rolled back by itself.
            if (SQLitePCL.raw.sqlite3_get_autocommit(Handle) == 0)
            {
                Run("ROLLBACK");
            }
        }
    }

    public void Dispose()
    {
        foreach (var command in _commands.Values)
        {
            command.Dispose();
        }

        _connection.Dispose();
    }

    private void Initialize(string path)
    {
        _connection.Open();

        // The lock stays until the file is closed, and keeps a second process out.
        Run("PRAGMA locking_mode = EXCLUSIVE");
        var isNew = Value("SELECT count(*) FROM sqlite_schema") is 0L;
        if (!isNew && Value("PRAGMA application_id") is not (long)ApplicationId)
        {
            throw new IOException($"{path} is another program's database: a replica needs a file of its own.");
        }

        if (!isNew && Value("PRAGMA user_version") is var format and not (long)Format)
        {
            throw new IOException($"{path} has format {format}, and this version reads {Format}: update the app.");
        }

        // Each commit is synced to disk; fullfsync makes that true on Apple's systems. A write-ahead log that has grown
        // is truncated to 8 MiB when it is reused.
        Run("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA fullfsync = ON");
        Run("PRAGMA journal_size_limit = 8388608; BEGIN EXCLUSIVE");
        if (isNew)
        {
            Run($"{Tables} PRAGMA application_id = {ApplicationId}; PRAGMA user_version = {Format}");
        }

        Run($"{AddedTables} {TemporaryTables} COMMIT");
    }

    private SqliteCommand Command(string sql, ReadOnlySpan<object?> values)
    {
        if (!_commands.TryGetValue(sql, out var command))
        {
            _commands[sql] = command = _connection.CreateCommand();
            command.CommandText = sql;
            for (var at = 1; at <= values.Length; at++)
            {
                command.Parameters.AddWithValue($"${at}", DBNull.Value);
            }
        }

        for (var at = 0; at < values.Length; at++)
        {
            command.Parameters[at].Value = values[at] ?? DBNull.Value;
        }

        return command;
    }
}
