using System.Globalization;
using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine;

/// <summary>How much a table may hold.</summary>
/// <param name="Rows">The most rows; null for any number.</param>
/// <param name="Bytes">The most bytes of keys and values; null for any.</param>
internal readonly record struct Quota(long? Rows, long? Bytes)
{
    /// <summary>Whether the table has no leader: its rows are not in this history, and none may come into it.</summary>
    public bool IsLeaderless { get; init; }

    /// <summary>What a change fails for that is too much.</summary>
    public FailureKind Failure => IsLeaderless ? FailureKind.Leaderless : FailureKind.QuotaExceeded;

    /// <summary>Why a change is too much; null when it is not. What makes a table smaller never is, however large it stays.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="before">What it holds.</param>
    /// <param name="change">By how much that would change.</param>
    public string? Refuse(string table, TableSize before, TableSize change)
    {
        var after = before + change;
        return IsLeaderless && change.Rows > 0
            ? $"table '{table}' has no leader, and its rows are read and written one by one: /v1/tables/{table}/rows/KEY; nothing changed"
            : change.Rows > 0 && Rows is { } rows && after.Rows > rows ? Say("rows", "maxRows", rows, before.Rows, after.Rows)
            : change.Bytes > 0 && Bytes is { } bytes && after.Bytes > bytes ? Say("bytes of keys and values", "maxBytes", bytes, before.Bytes, after.Bytes)
            : null;

        string Say(string what, string name, long most, long now, long then) => string.Create(
            NumberFormatInfo.InvariantInfo, $"table '{table}' may hold {most} {what} ({name}), and holds {now}: this would make it {then}");
    }
}

/// <summary>The quotas of all tables that have one, as their definitions say: rows of <c>$tables</c>.</summary>
internal sealed class Quotas
{
    private readonly Dictionary<string, Quota> _of = new(StringComparer.Ordinal);

    /// <summary>Whether any table has one.</summary>
    public bool Any => _of.Count > 0;

    /// <summary>How often the definition of a table without a leader was seen to be written or removed; 0 while there was none.</summary>
    public long LeaderlessChanges { get; private set; }

    /// <summary>A table's; null when it has none.</summary>
    public Quota? Find(string table) => _of.TryGetValue(table, out var quota) ? quota : null;

    /// <summary>Whether a put leaves its table within its quota.</summary>
    /// <param name="rows">The rows, of which the put's was found last.</param>
    /// <param name="held">Where that stands.</param>
    /// <param name="put">The put.</param>
    public bool Fits(IRowChanges rows, in RowMetadata held, in TransactionView put)
    {
        var table = Names.Of(put.Table);
        return Find(table)?.Refuse(table, rows.SizeOf(put.Table), held.Exists
            ? new TableSize(0, put.Value.Length - rows.FoundValue.Length)
            : new TableSize(1, put.Key.Length + put.Value.Length)) is null;
    }

    /// <summary>A table's definition was written, or removed.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="definition">The definition; empty for none.</param>
    public void Follow(string table, ReadOnlySpan<byte> definition)
    {
        LeaderlessChanges += _of.Remove(table, out var before) && before.IsLeaderless ? 1 : 0;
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
        if (quota != default)
        {
            _of.Add(table, quota);
        }

        LeaderlessChanges += quota.IsLeaderless ? 1 : 0;
    }

    /// <inheritdoc cref="Follow(string, ReadOnlySpan{byte})"/>
    public void Follow(ReadOnlySpan<byte> table, ReadOnlySpan<byte> definition) => Follow(Encoding.UTF8.GetString(table), definition);

    private static long? Number(JsonElement definition, string name) =>
        definition.TryGetProperty(name, out var number) && number.ValueKind == JsonValueKind.Number && number.TryGetInt64(out var most)
            ? most
            : null;
}
