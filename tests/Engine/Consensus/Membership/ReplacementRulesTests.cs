using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Members;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>The leader n1 replaces voters after ten minutes, and n3 is unreachable.</summary>
public sealed class ReplacementRulesTests
{
    private static readonly MembershipRules _rules = new(TimeSpan.FromSeconds(1))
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
    public void Stored_learner_whose_vote_is_expected_is_not_a_spare()
    {
        var join = new MemberChange.Add(At("n4", 4), Promotion.Auto);
        var members = _three.With(join.ToLearner() with { IsVoteExpected = true });

        Assert.IsType<MembershipDecision.Nothing>(_rules.Decide(View(members), join));
        Assert.False(_rules.IsSpare(View(members), members.Find("n4")!));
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
