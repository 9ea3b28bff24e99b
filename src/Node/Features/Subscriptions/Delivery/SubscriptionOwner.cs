using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// The token that owns a subscription, stored as a row of <see cref="SystemTables.SubscriptionInfo"/>. The owner may
/// change the subscription even if it can only read the rows. The row also tells which release created the
/// subscription, because older ones keep their form of events.
/// </summary>
/// <remarks>
/// Before state version 6 there was no such row, so those subscriptions have <see cref="None"/> until an administrator
/// names an owner. A row from state version 6 has only the three parameters. Later ones also have
/// <see cref="IsStated"/> and <see cref="MadeWith"/>.
/// </remarks>
/// <param name="Token">The token's name; null when the nodes required no token.</param>
/// <param name="HasQuota">Whether its dead letters count against that token's <see cref="LetterQuota"/>.</param>
/// <param name="HasOwnIds">
/// Whether its event ids differ from those of other subscriptions. One from before state version 6 keeps the shared
/// form, because its receivers already know those ids.
/// </param>
internal sealed record SubscriptionOwner(string? Token, bool HasQuota, bool HasOwnIds)
{
    /// <summary>Whether a request has named the owner, or a token that only reads has made itself the owner.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsStated { get; init; }

    /// <summary>The newest state version of the release that created the subscription, if it is stored.</summary>
    public int? MadeWith { get; init; }

    /// <summary>
    /// Whether other read-only tokens are forbidden to take its events. That holds with <see cref="IsStated"/>.
    /// A row without <see cref="MadeWith"/> does not record that, and is exclusive whenever the owner has a quota.
    /// </summary>
    [JsonIgnore]
    public bool IsExclusive => IsStated || (MadeWith is null && HasQuota);

    /// <summary>Whether the row has the form of state version 6.</summary>
    [JsonIgnore]
    public bool IsOfStateVersion6 => HasOwnIds && MadeWith is null;

    public static SubscriptionOwner None { get; } = new(Token: null, HasQuota: false, HasOwnIds: false);

    public static byte[] KeyOf(string name) => Encoding.UTF8.GetBytes($"{name}/owner");

    public static SubscriptionOwner Read(IRowReader rows, string name) =>
        rows.Get(SystemTables.SubscriptionInfo, KeyOf(name), rows.Position.Revision) is { } row
            ? JsonSerializer.Deserialize(row.Value.Span, SubscriptionJson.Default.SubscriptionOwner)!
            : None;

    public Operation Write(string name) =>
        new Operation.Put(
            SystemTables.SubscriptionInfo,
            KeyOf(name),
            JsonSerializer.SerializeToUtf8Bytes(this, SubscriptionJson.Default.SubscriptionOwner),
            SystemTables.ContentType
        );
}
