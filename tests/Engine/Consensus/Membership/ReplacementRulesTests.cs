using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Members;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>The leader n1 replaces voters after ten minutes, and n3 is unreachable.</summary>
public sealed class ReplacementRulesTests
{
    private static readonly MembershipRules _rules = new(TimeSpan.FromSeconds(1), maxLag: 10)
    {
        ReplaceAfter = TimeSpan.FromMinutes(10),
    };

    private static readonly ClusterConfiguration _three = ClusterConfiguration
        .Initial([At("n1", 1), At("n2", 2), At("n3", 3)])
        .WithStateVersion(9);

    [Theory]
    [InlineData(4)]
    [InlineData(3)]
    public void New_name_replaces_the_dead_voter_also_at_its_address(int machine)
    {
        var joined = Commit(_three, new MemberChange.Add(At("n4", machine), Promotion.Auto));
        Assert.Null(_rules.NextReplacement(View(joined), spare: null));

        var halfway = Commit(joined, _rules.NextReplacement(View(joined), "n4")!);
        var ofNewLeader = View(halfway) with { LedFor = TimeSpan.FromSeconds(5) };
        var done = Commit(halfway, _rules.NextReplacement(ofNewLeader, spare: null)!);

        Assert.Equal("n1, n2, n3, n4 (learner); n1, n2, n3, n4; n1, n2, n4", $"{joined}; {halfway}; {done}");
    }

    [Fact]
    public void New_machine_takes_over_the_name_of_the_dead_voter() =>
        Assert.Equal(
            At("n3", 4),
            Commit(_three, new MemberChange.Add(At("n3", 4), Promotion.Auto)).Voters.Last().Member
        );

    [Theory]
    [InlineData("n3", 4, 9, Promotion.Auto, MembershipRejection.ChangeInProgress)]
    [InlineData("n4", 3, 9, Promotion.Auto, MembershipRejection.ChangeInProgress)]
    [InlineData("n3", 4, 11, Promotion.Manual, MembershipRejection.MemberExists)]
    [InlineData("n2", 4, 11, Promotion.Auto, MembershipRejection.MemberExists)]
    [InlineData("n4", 2, 11, Promotion.Auto, MembershipRejection.AddressTaken)]
    public void Takeover_needs_a_dead_voter_and_automatic_promotion(
        string name,
        int machine,
        int minutes,
        Promotion promotion,
        MembershipRejection expected
    )
    {
        var decision = _rules.Decide(View(_three, minutes), new MemberChange.Add(At(name, machine), promotion));

        Assert.Equal(expected, Assert.IsType<MembershipDecision.Reject>(decision).Reason);
    }

    [Fact]
    public void Nobody_is_replaced_before_the_upgrade_is_finished()
    {
        var joined = Commit(_three.WithStateVersion(8), new MemberChange.Add(At("n4", 4), Promotion.Auto));

        Assert.False(_rules.IsSpare(View(joined), joined.Find("n4")!));
        Assert.Null(_rules.NextReplacement(View(joined), "n4"));
    }

    [Theory]
    [InlineData(Promotion.Auto, true)]
    [InlineData(Promotion.Auto, false)]
    [InlineData(Promotion.Never, false)]
    public void Learner_that_an_older_raftctl_adds_is_not_a_spare(Promotion ofNode, bool joinsFirst)
    {
        var join = new MemberChange.Add(At("n4", 4), ofNode);
        var add = join with { Promotion = Promotion.Auto, IsVoteExpected = true };
        var members = Commit(joinsFirst ? Commit(_three, join) : _three, add);
        members = (_rules.Decide(View(members), join) as MembershipDecision.Propose)?.Next ?? members;

        var learner = members.Find("n4")!;
        Assert.Equal((ofNode, false), (learner.Promotion, _rules.IsSpare(View(members), learner)));
    }

    private static Member At(string name, int machine) =>
        new(name, new Uri($"http://127.0.0.{machine}:8001"), System.Net.IPEndPoint.Parse($"127.0.0.{machine}:7001"));

    private static MembershipView View(ClusterConfiguration members, int silentMinutes = 11) =>
        new(members, IsCommitted: true, "n1", id => new(TimeSpan.FromMinutes(id == "n3" ? silentMinutes : 0), Lag: 0));

    private static ClusterConfiguration Commit(ClusterConfiguration members, MemberChange change)
    {
        var next = Assert.IsType<MembershipDecision.Propose>(_rules.Decide(View(members), change)).Next;
        return ConfigurationCodec.Decode(ConfigurationCodec.Encode(next));
    }
}
