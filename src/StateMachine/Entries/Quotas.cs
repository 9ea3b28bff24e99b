using System.Globalization;
using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine;

/// <summary>How much a table may hold.</summary>
/// <param name="Rows">The maximum number of rows; null for no limit.</param>
/// <param name="Bytes">The maximum bytes of keys and values; null for no limit.</param>
internal readonly record struct Quota(long? Rows, long? Bytes)
{
    /// <summary>
    /// Whether the table has no leader. Its rows are not stored through the log, so all inserts are rejected here.
    /// </summary>
    public bool IsLeaderless { get; init; }

    /// <summary>The kind of failure for a rejected change.</summary>
    public FailureKind Failure => IsLeaderless ? FailureKind.Leaderless : FailureKind.QuotaExceeded;

    /// <summary>
    /// Returns why a change exceeds the quota, or null. A change that shrinks a table is always accepted, even if the
    /// table stays over its quota.
    /// </summary>
    public string? FindViolation(string table, TableSize before, TableSize change)
    {
        var after = before + change;
        if (IsLeaderless && change.Rows > 0)
        {
            return $"table '{table}' has no leader, and its rows are read and written one by one: "
                + $"/v1/tables/{table}/rows/KEY; nothing changed";
        }

        if (change.Rows > 0 && Rows is { } rows && after.Rows > rows)
        {
            return Describe("rows", "maxRows", rows, before.Rows, after.Rows);
        }

        if (change.Bytes > 0 && Bytes is { } bytes && after.Bytes > bytes)
        {
            return Describe("bytes of keys and values", "maxBytes", bytes, before.Bytes, after.Bytes);
        }

        return null;

        string Describe(string what, string name, long max, long now, long then) =>
            string.Create(
                NumberFormatInfo.InvariantInfo,
                $"table '{table}' may hold {max} {what} ({name}), and holds {now}: this would make it {then}"
            );
    }
}

/// <summary>
/// An in-memory cache of the quotas in the table definitions, which are the rows of <c>$tables</c>. It also knows which
/// tables have no leader, and so accept no rows through the log.
/// </summary>
internal sealed class Quotas
{
    private readonly Dictionary<string, Quota> _byTable = new(StringComparer.Ordinal);

    /// <summary>Whether any table has a quota, or has no leader.</summary>
    public bool Any => _byTable.Count > 0;

    /// <summary>
    /// Rises whenever the definition of a table without a leader is written or deleted. The store watches it to tell
    /// when cached definitions are outdated.
    /// </summary>
    public long LeaderlessChanges { get; private set; }

    /// <summary>Returns a table's quota; null if it has none.</summary>
    public Quota? Find(string table) => _byTable.TryGetValue(table, out var quota) ? quota : null;

    /// <summary>Whether a put leaves its table within its quota.</summary>
    /// <param name="rows">The rows. The put's row must be the one that was last looked up.</param>
    public bool Fits(IRowChanges rows, in RowMetadata current, in TransactionView put)
    {
        var table = Names.Of(put.Table);
        if (Find(table) is not { } quota)
        {
            return true;
        }

        var size = rows.SizeOf(put.Table);
        var change = current.Exists
            ? new TableSize(Rows: 0, Bytes: put.Value.Length - rows.FoundValue.Length)
            : new TableSize(Rows: 1, Bytes: put.Key.Length + put.Value.Length);
        return quota.FindViolation(table, size, change) is null;
    }

    /// <summary>Updates the cache after a table's definition was written or removed.</summary>
    /// <param name="definition">The definition; empty for none.</param>
    public void Update(string table, ReadOnlySpan<byte> definition)
    {
        if (_byTable.Remove(table, out var before) && before.IsLeaderless)
        {
            LeaderlessChanges++;
        }

        if (definition.IsEmpty)
        {
            return;
        }

        var reader = new Utf8JsonReader(definition);
        using var json = JsonDocument.ParseValue(ref reader);
        if (json.RootElement.ValueKind != JsonValueKind.Object)
        {
            return;
        }

        var quota = new Quota(Number(json.RootElement, "maxRows"), Number(json.RootElement, "maxBytes"))
        {
            IsLeaderless = json.RootElement.TryGetProperty("leaderless", out _),
        };
        // A table with a leader and without limits gets no entry, so that writes to it need no check.
        if (quota != default)
        {
            _byTable.Add(table, quota);
        }

        LeaderlessChanges += quota.IsLeaderless ? 1 : 0;
    }

    /// <inheritdoc cref="Update(string, ReadOnlySpan{byte})"/>
    public void Update(ReadOnlySpan<byte> table, ReadOnlySpan<byte> definition) =>
        Update(Encoding.UTF8.GetString(table), definition);

    private static long? Number(JsonElement definition, string name) =>
        definition.TryGetProperty(name, out var number)
        && number.ValueKind == JsonValueKind.Number
        && number.TryGetInt64(out var max)
            ? max
            : null;
}
