using RaftCluster.Node.Consensus;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>The entry of a change can be gone before its caller has learned the outcome.</summary>
public sealed class HiddenChangeTests
{
    [Fact]
    public async Task Change_whose_entry_a_snapshot_has_replaced_is_unknown()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(2);
        var peer = cluster.Peers["n2"];
        var before = cluster.LastIndex;
        var isInstalled = false;
        peer.OnAppend = request =>
        {
            var reply = peer.Take(request);
            if (peer.LastIndex > before && !Interlocked.Exchange(ref isInstalled, true))
            {
                // This is what a snapshot does to the lists of members.
                cluster.Configurations.StoreCommitted(cluster.Newest with { Index = before + 10 });
            }

            return Task.FromResult(reply);
        };

        var response = await cluster.Core.Membership.ChangeAsync(
            new MemberChange.Raise(peer.StateVersion),
            TestContext.Current.CancellationToken
        );

        Assert.IsType<MembershipResponse.Unknown>(response);
    }
}
