using System.Collections.Concurrent;
using System.Collections.Frozen;
using System.Text;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Looks up tables by name in the rows of <c>$tables</c>. Definitions seldom change, so the parsed ones are cached.
/// Thread-safe.
/// </summary>
internal sealed class Definitions
{
    /// <summary>The bytes charged for a table in addition to its name and its stored definition.</summary>
    public const int OverheadBytes = 256;

    private static readonly FrozenDictionary<string, Table> _builtIn = new[]
    {
        Table.KeyValue,
        Table.BuiltIn(SystemTables.Tables),
        Table.BuiltIn(SystemTables.Leases),
        Table.BuiltIn(SystemTables.Locks),
        Table.BuiltIn(SystemTables.Tokens),
        Table.BuiltIn(SystemTables.Roles),
        Table.BuiltIn(SystemTables.Revoked),
        Table.BuiltIn(SystemTables.Devices),
    }.ToFrozenDictionary(table => table.Name, StringComparer.Ordinal);

    private readonly ConcurrentDictionary<string, Table> _cache = new(StringComparer.Ordinal);
    private readonly Lock _gate = new();

    // The table whose writes wait while the leader checks its rows for a new definition; null for none.
    private volatile string? _held;

    private volatile SharedCatalog? _shared;

    /// <summary>The bytes of all cached tables, including dropped ones. Guarded by the lock.</summary>
    private long _cachedBytes;

    /// <summary>The bytes of the existing tables, as measured when the cache last exceeded the budget.</summary>
    private long _liveBytes;

    /// <summary>
    /// The budget for the stored text of all definitions. Parsed in memory, they take several times as much.
    /// </summary>
    public long MaxBytes { get; set; } = MemoryPlan.OfProcess.Definitions;

    /// <summary>The part of the budget that the existing tables use.</summary>
    public static long BytesIn(IRowReader rows)
    {
        var size = rows.SizeOf(SystemTables.Tables);
        return size.Bytes + (size.Rows * OverheadBytes);
    }

    public static long BytesOf(string name, int length) => name.Length + length + OverheadBytes;

    /// <summary>Parses a row of <see cref="SystemTables.Tables"/>, without caching it.</summary>
    public static Table Read(string name, Row row) =>
        new(name, StoredDefinition.Read(row.Value), row.Revision, row.Created, row.Version)
        {
            Bytes = BytesOf(name, row.Value.Length),
        };

    /// <summary>
    /// Finds a table in order to access its rows. A built-in table is returned without a lookup, so <c>kv</c> comes
    /// without the quota that its definition may have.
    /// </summary>
    /// <returns>Null when there was none.</returns>
    public Table? Find(IRowReader rows, string name, long revision)
    {
        var table = _builtIn.TryGetValue(name, out var known) ? known : FindDefined(rows, name, revision);
        return table is not null && name == _held ? table with { IsHeld = true } : table;
    }

    /// <summary>
    /// Some changes of a definition first check all of the table's rows. This admits one such check at a time, because
    /// two would keep making each other start again.
    /// </summary>
    public FairQueue<string> RowChecks { get; } = new(capacity: 1);

    /// <summary>
    /// Holds back the writes to a table, during the last pass of a check of its rows; null releases them. Meanwhile
    /// <see cref="Find"/> returns that table with <see cref="Table.IsHeld"/>.
    /// </summary>
    public void Hold(string? name) => _held = name;

    /// <summary>Finds a table with its complete definition, including the quota of <c>kv</c>.</summary>
    /// <inheritdoc cref="Find"/>
    public Table? FindWithQuota(IRowReader rows, string name, long revision) =>
        FindDefined(rows, name, revision) ?? _builtIn.GetValueOrDefault(name);

    /// <summary>All tables that were defined as of a revision.</summary>
    public IEnumerable<Table> All(IRowReader rows, long revision) =>
        rows.Range(SystemTables.Tables, KeyRange.All, revision)
            .Select(row => Of(Encoding.UTF8.GetString(row.Key.Span), row, rows));

    /// <summary>The tables that are shared with other clusters (sites).</summary>
    public IEnumerable<Table> Shared(IRowReader rows) => SharedCatalogOf(rows).Tables;

    /// <summary>Reads the definitions only if they have changed since the last call.</summary>
    public SharedCatalog SharedCatalogOf(IRowReader rows)
    {
        var version = rows.CatalogVersion;
        if (_shared is { } cached && cached.HasVersion(version))
        {
            return cached;
        }

        var tables = rows.Range(SystemTables.Tables, KeyRange.All, rows.Position.Revision)
            .Select(row => Of(Encoding.UTF8.GetString(row.Key.Span), row))
            .Where(static table => !table.Definition.Sites.IsEmpty);
        return _shared = new SharedCatalog(version, [.. tables]);
    }

    public IEnumerable<Table> SharedWith(IRowReader rows, string site) =>
        Shared(rows).Where(table => table.Definition.Sites.Contains(site));

    /// <summary>The table that a row of <see cref="SystemTables.Tables"/> defines.</summary>
    /// <param name="rows">
    /// The row's view, used to check whether the existing tables need more than the budget; null to skip that check.
    /// </param>
    public Table Of(string name, Row row, IRowReader? rows = null)
    {
        if (_cache.TryGetValue(name, out var cached) && cached.Revision == row.Revision)
        {
            return cached;
        }

        var table = Read(name, row);
        lock (_gate)
        {
            _cachedBytes += table.Bytes - (_cache.GetValueOrDefault(name)?.Bytes ?? 0);

            // The cache is not notified when a table is dropped, so it clears itself when it grows too large. With a
            // budget of 8 MB, that is above 10 MB. But if the existing tables alone need 20 MB, it is above 22 MB, or
            // the cache would be cleared over and over.
            if (rows is not null && _cachedBytes > MaxBytes)
            {
                _liveBytes = BytesIn(rows);
            }

            var maxCachedBytes = Math.Max(MaxBytes, _liveBytes) + (MaxBytes / 4);
            if (_cachedBytes > maxCachedBytes)
            {
                _cache.Clear();
                _cachedBytes = table.Bytes;
            }

            return _cache[name] = table;
        }
    }

    private Table? FindDefined(IRowReader rows, string name, long revision) =>
        rows.Get(SystemTables.Tables, Encoding.UTF8.GetBytes(name), revision) is { } row ? Of(name, row, rows) : null;
}
