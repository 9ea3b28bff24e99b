using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus.Elections;

/// <summary>Connections are made ready to whoever is a member now, however the cluster began.</summary>
public sealed class PeerLinkWarmerTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Members_that_come_later_and_learners_are_prepared_for_too()
    {
        var members = Members.Of(3);
        var links = members.Skip(1).ToDictionary(member => member.Id, _ => new ScriptedPeer());
        var options = new ConsensusOptions
        {
            Self = members[0],
            Members = [members[0]],
            ClusterId = 1,
            ElectionTimeout = TimeSpan.FromMilliseconds(50),
        };
        var table = Members.Table(options, member => links.GetValueOrDefault(member.Id));
        table.Replace(table.BuildFor(ClusterConfiguration.Initial([members[0]])));
        await using var ready = new PeerLinkWarmer(table, options);
        ready.Start();

        table.Replace(table.BuildFor(ClusterConfiguration.Initial([members[0], members[1]])));
        await links["n2"].Prepared.Task.WaitAsync(Cancellation);
        Assert.False(links["n3"].Prepared.Task.IsCompleted, "it is no member yet");

        var learner = new ConfiguredMember(members[2], MemberRole.Learner, Promotion.Never);
        table.Replace(table.BuildFor(ClusterConfiguration.Initial([members[0], members[1]]).With(learner)));
        await links["n3"].Prepared.Task.WaitAsync(Cancellation);
    }

    [Fact]
    public async Task A_read_replica_connects_only_to_voters()
    {
        var members = Members.Of(3);
        var links = members.Skip(1).ToDictionary(member => member.Id, _ => new ScriptedPeer());
        var options = new ConsensusOptions
        {
            Self = members[0],
            Members = [.. members],
            ClusterId = 1,
        };
        var table = Members.Table(options, member => links.GetValueOrDefault(member.Id));
        ConfiguredMember Replica(int at) => new(members[at], MemberRole.Learner, Promotion.Never) { IsReplica = true };
        table.Replace(table.BuildFor(ClusterConfiguration.Initial(members).With(Replica(0)).With(Replica(1))));
        await using var ready = new PeerLinkWarmer(table, options);

        ready.Start();

        // A round goes by the members' names, so it has passed n2 by now.
        await links["n3"].Prepared.Task.WaitAsync(Cancellation);
        Assert.False(links["n2"].Prepared.Task.IsCompleted);
    }
}
