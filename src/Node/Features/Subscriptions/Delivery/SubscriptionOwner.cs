using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>
/// The owner of a subscription: a row of <see cref="SystemTables.SubscriptionInfo"/>. A subscription from before state
/// version 6 has none, until an administrator names an owner.
/// </summary>
/// <param name="Token">The token's name; null when the nodes required no token.</param>
/// <param name="HasQuota">Whether its dead letters count against that token's <see cref="LetterQuota"/>.</param>
/// <param name="HasOwnIds">
/// Whether its event ids differ from those of other subscriptions. One from before state version 6 keeps the shared
/// form, because its receivers already know those ids.
/// </param>
internal sealed record SubscriptionOwner(string? Token, bool HasQuota, bool HasOwnIds)
{
    /// <summary>Whether a request has named the owner. Otherwise it is the subscription's creator.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsStated { get; init; }

    /// <summary>
    /// The newest state version of the release that made the row. Release 0.4.0 writes none, and ignores this member
    /// and <see cref="IsStated"/>.
    /// </summary>
    public int? MadeWith { get; init; }

    /// <summary>
    /// Whether other readers must not take its events. A row of release 0.4.0 does not say whether its owner was
    /// stated, so it stays closed to them unless an administrator created it for nobody else.
    /// </summary>
    [JsonIgnore]
    public bool IsExclusive => IsStated || (MadeWith is null && HasQuota);

    /// <summary>Whether release 0.4.0 created the subscription.</summary>
    [JsonIgnore]
    public bool IsOfStateVersion6 => HasOwnIds && MadeWith is null;

    /// <summary>Represents a missing row.</summary>
    public static SubscriptionOwner None { get; } = new(Token: null, HasQuota: false, HasOwnIds: false);

    public static byte[] KeyOf(string name) => Encoding.UTF8.GetBytes($"{name}/owner");

    public static SubscriptionOwner Read(IRowReader rows, string name) =>
        rows.Get(SystemTables.SubscriptionInfo, KeyOf(name), rows.Position.Revision) is { } row
            ? JsonSerializer.Deserialize(row.Value.Span, SubscriptionJson.Default.SubscriptionOwner)!
            : None;

    /// <summary>The operation that stores it.</summary>
    public Operation Write(string name) =>
        new Operation.Put(
            SystemTables.SubscriptionInfo,
            KeyOf(name),
            JsonSerializer.SerializeToUtf8Bytes(this, SubscriptionJson.Default.SubscriptionOwner),
            SystemTables.ContentType
        );
}
