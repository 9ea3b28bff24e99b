using System.Text;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Gives a subscription the rows that it has if it was created at a low state version.</summary>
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

    /// <summary>Creates a subscription as state version 5 stores it: without rows for its owner and start.</summary>
    public static async Task CreateWithoutInfoAsync(this TestNode node, Func<Task> create)
    {
        Transaction? captured = null;
        node.Consensus.Answer = bytes =>
        {
            captured = TransactionWork.Decode(bytes.Span);
            return new RaftCluster.Node.Consensus.Proposal.Overloaded();
        };
        await create();
        node.Consensus.Answer = null;
        var kept = captured!.Then.RemoveAll(static one =>
            one is Operation.Put { Table: SystemTables.SubscriptionInfo }
        );
        node.Consensus.Apply(EntryCodec.EncodeTransaction(captured with { Then = kept }));
    }
}
