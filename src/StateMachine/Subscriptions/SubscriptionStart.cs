using System.Text;
using System.Text.Json;

namespace RaftCluster.StateMachine.Subscriptions;

/// <summary>
/// The position from which a subscription was last started, stored as a row of
/// <see cref="SystemTables.SubscriptionInfo"/>. Progress records have no history, so a restore to a revision learns of
/// a creation or a replay only from this row.
/// </summary>
/// <param name="From">The first revision; 0 for all rows first; null for the next change.</param>
public sealed record SubscriptionStart(long? From)
{
    public static byte[] KeyOf(string name) => Encoding.UTF8.GetBytes($"{name}/start");

    /// <summary>The subscription name in a start row's key; null for other rows of the table.</summary>
    public static string? NameOf(ReadOnlySpan<byte> key) =>
        key.EndsWith("/start"u8) ? Encoding.UTF8.GetString(key[..^"/start".Length]) : null;

    public static SubscriptionStart Read(ReadOnlySpan<byte> value) =>
        new(JsonElement.Parse(value).TryGetProperty("from", out var from) ? from.GetInt64() : null);

    public byte[] ToArray() =>
        Encoding.UTF8.GetBytes(From is { } from ? FormattableString.Invariant($"{{\"from\":{from}}}") : "{}");

    /// <summary>
    /// The initial progress in the cluster with the given id. Unless <see cref="From"/> names a revision, it starts at
    /// <c>ThisRevision</c>: a placeholder for the revision of the transaction that stores it.
    /// </summary>
    public SubscriptionProgress ToProgress(ulong cluster) =>
        new(cluster, new EventPosition(From is > 0 ? From.Value : SubscriptionProgress.ThisRevision, Position: 0))
        {
            // The revision whose rows are delivered before any change; 0 delivers no rows first.
            RowsAt = From == 0 ? SubscriptionProgress.ThisRevision : 0,
        };
}
