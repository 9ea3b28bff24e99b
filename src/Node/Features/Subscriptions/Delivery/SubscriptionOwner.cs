using System.Text;
using System.Text.Json;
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
