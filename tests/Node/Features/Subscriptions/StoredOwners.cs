using System.Text;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Gives a subscription the owner's row that an earlier release wrote.</summary>
internal static class StoredOwners
{
    /// <summary>The leader reads the row when it next loads the subscription.</summary>
    public static Task StoreOwnerAsync(this TestNode node, string name, string json) =>
        TestSites.ProposeAsync(
            node,
            new Operation.Put(
                SystemTables.SubscriptionInfo,
                SubscriptionOwner.KeyOf(name),
                Encoding.UTF8.GetBytes(json),
                SystemTables.ContentType
            )
        );
}
