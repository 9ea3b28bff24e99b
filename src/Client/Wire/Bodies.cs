using System.Text.Json;
using System.Text.Json.Serialization;

namespace RaftCluster.Client;

// The JSON bodies of the HTTP API for rows, tables, leases and locks. A member that ends in 64 is base64, and is
// sent for bytes that are not UTF-8. Next is the token for the next page of a list, and null on the last page.

/// <summary>The response to a write of a row. <c>Sums</c> has the result of each addition to a sum column.</summary>
internal sealed record PutBody(long Revision, long Version, JsonElement[]? Sums = null, long? Created = null);

/// <summary><c>deleted</c> is <c>true</c> for one row and a count for a prefix.</summary>
internal sealed record DeleteBody(long Revision, JsonElement Deleted)
{
    internal long Count =>
        Deleted.ValueKind switch
        {
            JsonValueKind.Number => Deleted.GetInt64(),
            JsonValueKind.True => 1,
            _ => 0,
        };
}

/// <summary>A page of rows, or only their count if that was requested.</summary>
internal sealed record RangeBody(long Revision, RangeItem[]? Items, string? Next, long? Count);

internal sealed record HistoryBody(long Revision, long OldestRevision, HistoryItemBody[]? Items, long? Next);

internal sealed record HistoryItemBody(
    long Revision,
    DateTimeOffset? At,
    string? Op,
    bool? Expired,
    long? Version,
    ListedValue Value,
    byte[]? Value64,
    string? ContentType,
    long? Lease
)
{
    /// <summary>Makes the item, given the bytes from which this was deserialized.</summary>
    internal HistoryItem ToItem(byte[] json)
    {
        var kind = Op switch
        {
            "insert" => ChangeKind.Insert,
            "delete" => ChangeKind.Delete,
            _ => ChangeKind.Update,
        };
        var value = kind is ChangeKind.Delete ? null : new RowValue(Value64 ?? Value.BytesIn(json), ContentType);
        return new HistoryItem(Revision, At, kind, value)
        {
            Version = Version,
            Lease = Lease,
            Expired = Expired == true,
        };
    }
}

/// <summary>The response to an insert: the key that was made.</summary>
internal sealed record InsertBody(long Revision, long Version, string Key);

internal sealed record TablesBody(TableDefinition[]? Items, long? Revision = null);

internal sealed record LeaseRequest(string Ttl, string? Owner);

internal sealed record LeaseBody(
    long Id,
    [property: JsonConverter(typeof(WireTime))] TimeSpan Ttl,
    double? RemainingMs,
    string? Owner,
    LeaseRowBody[]? Rows
);

internal sealed record LeasesBody(LeaseBody[]? Items, string? Next);

internal sealed record LeaseRowBody(string Table, string? Key, byte[]? Key64)
{
    internal LeaseRow ToRow() => new(Table, Key64 is null ? Key! : KeyText.Of(Key64));
}

internal sealed record LockBody(
    string Name,
    string? Owner,
    long Fence,
    long? Lease,
    DateTimeOffset? Since,
    LockGuard[]? Guard,
    LockWaiter[]? Waiters
);

internal sealed record LocksBody(ListedLock[]? Items, string? Next);
