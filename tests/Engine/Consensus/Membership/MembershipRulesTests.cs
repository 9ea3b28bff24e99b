using System.Net;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>What may be done to the members: decisions as values.</summary>
public sealed class MembershipRulesTests
{
    private static readonly MembershipRules _rules = new(contactTimeout: TimeSpan.FromSeconds(1));

    // The members: n1! leads, n2 is well, n3? is silent, n4- lacks too much, n5* was never heard of; l as a learner.
    // n6~ is being rebuilt, and the last request to n7# failed. r8l is a read replica.
    // What is asked for, and what is decided.
    public static TheoryData<string, string, string> Decisions =>
        new()
        {
            { "n1!", "add n2", "n1, n2 (learner)" },
            { "n1! n2 n3", "add n4", "n1, n2, n3, n4 (learner)" },
            { "n1! n2? n3?", "add n4", "n1, n2, n3, n4 (learner)" },
            { "n1! n2", "add n2", "nothing" },
            { "n1! n2l", "add n2", "nothing" },
            { "n1! n2", "add n2 @9", "MemberExists" },
            { "n1! n2", "add n3 @2", "AddressTaken" },
            { "n1! n2 n3, pending", "add n4", "ChangeInProgress" },
            { "n1!", "add r2", "n1, r2 (learner)" },
            { "n1! r2l", "add r2", "nothing" },
            { "n1! r2l", "add r3 @1", "AddressTaken" },
            { "n1! r2l", "add r3 @2", "ChangeInProgress" },
            { "n1! r2l", "add r2 @9", "ChangeInProgress" },
            { "n1! r2l?", "add n3 @2", "n1, n3 (learner)" },
            { "n1! r2l? r3l?", "add r2 @3", "n1, r2 (learner)" },
            { "n1! r2l", "promote r2", "IsReplica" },
            { "n1! n2l", "promote n2", "n1, n2" },
            { "n1! n2l-", "promote n2", "LearnerBehind" },
            { "n1! n2l?", "promote n2", "LearnerBehind" },
            { "n1! n2l*", "promote n2", "LearnerBehind" },
            { "n1! n2 n3? n4l", "promote n4", "n1, n2, n3, n4" },
            { "n1! n2? n3l", "promote n3", "n1, n2, n3" },
            { "n1! n2? n3? n4l", "promote n4", "WouldLoseQuorum" },
            { "n1! n2", "promote n2", "nothing" },
            { "n1! n2 n3, pending", "promote n3", "ChangeInProgress" },
            { "n1! n2", "promote n9", "NoSuchMember" },
            { "n1! n2 n3", "demote n3", "n1, n2, n3 (learner)" },
            { "n1! n2 n3?", "demote n2", "WouldLoseQuorum" },
            { "n1!", "demote n1", "WouldLoseQuorum" },
            { "n1! n2", "demote n1", "hand over" },
            { "n1! n2l", "demote n2", "nothing" },
            { "n1! n2 n3", "remove n3", "n1, n2" },
            { "n1! n2 n3?", "remove n3", "n1, n2" },
            { "n1! n2 n3?", "remove n2", "WouldLoseQuorum" },
            { "n1! n2 n3-", "remove n2", "WouldLoseQuorum" },
            { "n1! n2 n3*", "remove n2", "WouldLoseQuorum" },
            { "n1! n2 n3", "remove n1", "hand over" },
            { "n1! n2? n3", "remove n1", "WouldLoseQuorum" },
            { "n1! n2", "remove n2", "n1" },
            { "n1!", "remove n1", "WouldLoseQuorum" },
            { "n1! n2l", "remove n1", "WouldLoseQuorum" },
            { "n1! n2l*", "remove n2", "n1" },
            { "n1! n2? n3?", "remove n2", "WouldLoseQuorum" },
            { "n1! n2? n3l?", "remove n3", "n1, n2" },
            { "n1! n2 n3 n4? n5?", "remove n5", "n1, n2, n3, n4" },
            { "n1! n2 n3 n4? n5?", "remove n3", "WouldLoseQuorum" },
            { "n1! n2, pending", "remove n2", "ChangeInProgress" },
            { "n1! n2", "remove n9", "NoSuchMember" },
            { "n1! n2~ n3", "remove n3", "WouldLoseQuorum" },
            { "n1! n2~ n3", "demote n3", "WouldLoseQuorum" },
            { "n1! n2~ n3", "remove n1", "WouldLoseQuorum" },
            { "n1! n2~ n3", "remove n2", "n1, n3" },
            { "n1! n2~ n3~ n4l", "promote n4", "WouldLoseQuorum" },
            { "n1! n2~ n3 n4l", "promote n4", "n1, n2, n3, n4" },
            { "n1! n2l~", "promote n2", "LearnerBehind" },
            { "n1! n2~ n3 n4 n5", "remove n3", "n1, n2, n4, n5" },
            { "n1! n2# n3", "remove n3", "WouldLoseQuorum" },
            { "n1! n2", "move n2 @9", "WouldLoseQuorum" },
            { "n1! n2", "force n2 @9", "n1, n2" },
            { "n1! n2l", "move n2 @9", "n1, n2 (learner)" },
            { "n1! n2 n3", "move n2 @9", "n1, n2, n3" },
            { "n1! n2 n3-", "move n2 @9", "WouldLoseQuorum" },
            { "n1! n2 n3", "move n1 @9", "hand over" },
            { "n1! n2 n3?", "move n1 @9", "WouldLoseQuorum" },
            { "n1! n2", "move n2 @1", "AddressTaken" },
            { "n1! n2", "move n2 @2", "nothing" },
            { "n1!", "move n1 @9", "n1" },
            { "n1! n2? n3-", "move n2 @9", "n1, n2, n3" },
        };

    [Theory]
    [MemberData(nameof(Decisions))]
    public void Each_is_decided_by_who_is_well(string members, string change, string decision)
    {
        var view = View(members);
        var decided = _rules.Decide(view, Change(change));
        Assert.Equal(
            decision,
            decided switch
            {
                MembershipDecision.Propose propose => propose.Next.ToString(),
                MembershipDecision.Nothing => "nothing",
                MembershipDecision.HandOverFirst => "hand over",
                MembershipDecision.Reject refuse => $"{refuse.Reason}",
                _ => "?",
            }
        );
        if (decided is MembershipDecision.Propose { Next: var next })
        {
            // One at a time: any majority of before and any of after share a voter.
            var (before, after) = (
                view.Current.Voters.Select(v => v.Id).ToHashSet(),
                next.Voters.Select(v => v.Id).ToHashSet()
            );
            Assert.True(before.Except(after).Count() + after.Except(before).Count() <= 1);
        }
    }

    [Fact]
    public void A_cluster_may_have_64_members()
    {
        var view = View(
            string.Join(' ', Enumerable.Range(1, 64).Select(number => number == 1 ? "n1!" : $"n{number}l"))
        );
        Assert.Equal(
            MembershipRejection.TooManyMembers,
            Assert.IsType<MembershipDecision.Reject>(_rules.Decide(view, Change("add n65"))).Reason
        );
    }

    [Fact]
    public void A_voter_that_is_made_a_learner_does_not_become_a_voter_again_by_itself()
    {
        var next = Assert
            .IsType<MembershipDecision.Propose>(_rules.Decide(View("n1! n2 n3"), Change("demote n3")))
            .Next;
        Assert.Equal(Promotion.Manual, next.Find("n3")!.Promotion);
    }

    [Fact]
    public void Empty_learner_gets_no_vote_however_short_the_log_is()
    {
        var view = View("n1! n2 n3l") with
        {
            HealthOf = id => new MemberHealth(TimeSpan.FromMilliseconds(10), 7, id == "n3" ? 0 : 1),
        };
        var refused = Assert.IsType<MembershipDecision.Reject>(_rules.Decide(view, Change("promote n3")));
        Assert.Equal(MembershipRejection.LearnerBehind, refused.Reason);
        Assert.Contains("not acknowledged any log entries to this leader", refused.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public void Member_that_died_before_this_term_is_said_not_to_respond()
    {
        var view = View("n1! n2 n3l") with
        {
            HealthOf = id =>
                id == "n3"
                    ? new MemberHealth(TimeSpan.FromSeconds(23), 7, Match: 0) { HasFailed = true }
                    : new MemberHealth(TimeSpan.Zero, 0),
        };
        var refused = Assert.IsType<MembershipDecision.Reject>(_rules.Decide(view, Change("promote n3")));
        Assert.Contains("it does not respond", refused.Detail, StringComparison.Ordinal);
        Assert.DoesNotContain("last contact", refused.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public void The_rejection_says_who_is_not_well_and_why()
    {
        var refused = Assert.IsType<MembershipDecision.Reject>(
            _rules.Decide(View("n1! n2 n3? n4- n5*"), Change("remove n2"))
        );
        Assert.Equal(
            "after this change a quorum would need 3 of 4 voters, but only 1 is healthy; unhealthy: "
                + "n3 (last contact 5000 ms ago, 0 entries behind), "
                + "n4 (last contact 10 ms ago, 101 entries behind), n5 (no contact yet)",
            refused.Detail
        );
    }

    [Theory]
    [InlineData("r64l", "add n65", true)]
    [InlineData("r64l", "add r65", false)]
    [InlineData("r64l?", "add r65", true)]
    public void In_a_full_cluster_a_replica_gives_way(string last, string change, bool isAdded)
    {
        var learners = string.Join(' ', Enumerable.Range(2, 62).Select(number => $"n{number}l?"));

        var next = (_rules.Decide(View($"n1! {learners} {last}"), Change(change)) as MembershipDecision.Propose)?.Next;

        Assert.Equal(isAdded ? 64 : null, next?.Members.Length);
        Assert.Null(next?.Find("r64"));
    }

    [Theory]
    [InlineData("n1! r2l", false)]
    [InlineData("n1! r2l#", true)]
    [InlineData("n1! n2l#", false)]
    public void An_upgrade_waits_for_all_but_silent_replicas(string members, bool isRaised)
    {
        var view = View(members) with { StateVersionOf = id => id == "n1" ? EntryCodec.Format : EntryFormats.Floor };

        Assert.Equal(
            isRaised,
            _rules.Decide(view, new MemberChange.Raise(EntryCodec.Format)) is MembershipDecision.Propose
        );
    }

    [Fact]
    public void Replica_is_stored_with_its_zone()
    {
        var add = new MemberChange.Add(Named("r2", "2"), Promotion.Never) { IsReplica = true, Zone = "b" };

        var decision = _rules.Decide(View("n1!"), add);

        var next = Assert.IsType<MembershipDecision.Propose>(decision).Next;
        var bytes = ConfigurationCodec.Encode(next);
        Assert.Equal([1, 1, (byte)'b'], bytes[^3..]);
        Assert.Equal(next, ConfigurationCodec.Decode(bytes));
    }

    [Fact]
    public void A_replica_that_has_just_joined_is_not_replaced()
    {
        var view = View("n1! r2l") with { HealthOf = _ => new(LastContact: null, Lag: 9) { KnownFor = TimeSpan.Zero } };

        Assert.IsType<MembershipDecision.Reject>(_rules.Decide(view, Change("add r3 @2")));
    }

    [Fact]
    public void A_node_that_wants_no_vote_overrides_the_default_promotion()
    {
        var decision = _rules.Decide(View("n1! n2l"), new MemberChange.Add(Named("n2", "2"), Promotion.Never));

        Assert.Equal(Promotion.Never, Assert.IsType<MembershipDecision.Propose>(decision).Next.Find("n2")!.Promotion);
    }

    [Theory]
    [InlineData(true, Promotion.Auto)]
    [InlineData(false, Promotion.Manual)]
    [InlineData(true, Promotion.Manual, true)]
    public void Stated_promotion_is_stored_and_holds_against_the_nodes_own(
        bool isStated,
        Promotion expected,
        bool isCorrected = false
    )
    {
        var view = View("n1! n2l");
        var stored = view.Current.Without("n2");

        Apply(new MemberChange.Add(Named("n2", "2"), Promotion.Auto) { IsPromotionAssigned = isStated });
        Apply(new MemberChange.Add(Named("n2", "2"), Promotion.Manual) { IsPromotionAssigned = isCorrected });
        Assert.Equal(expected, stored.Find("n2")!.Promotion);

        Apply(Change("promote n2"));
        Assert.Equal((true, false), (stored.Find("n2")!.IsVoter, stored.Find("n2")!.IsPromotionAssigned));

        void Apply(MemberChange change)
        {
            var decision = _rules.Decide(view with { Current = stored }, change);
            stored = ConfigurationCodec.Decode(
                ConfigurationCodec.Encode((decision as MembershipDecision.Propose)?.Next ?? stored)
            );
        }
    }

    [Theory]
    [InlineData("n1! n2 n3-", EntryCodec.Format, true)]
    [InlineData("n1! n2 n3#", EntryCodec.Format, false)]
    [InlineData("n1! n2 n3?", EntryCodec.Format, false)]
    [InlineData("n1! n2l#", EntryCodec.Format, true)]
    [InlineData("n1! n2 n3#", EntryFormats.Floor, true)]
    [InlineData("n1! n2 n3?", EntryFormats.Floor, true)]
    public void Only_a_raise_above_the_floor_needs_all_voters_up(string members, int version, bool isRaised)
    {
        var view = View(members) with { StateVersionOf = _ => EntryCodec.Format };

        Assert.Equal(isRaised, _rules.Decide(view, new MemberChange.Raise(version)) is MembershipDecision.Propose);
    }

    [Theory]
    [InlineData("n1", false)]
    [InlineData("n2", false)]
    [InlineData("n3", true)]
    public void Join_under_a_taken_name_suggests_a_move_only_if_it_is_down(string id, bool suggests)
    {
        var rejection = Assert.IsType<MembershipDecision.Reject>(
            _rules.Decide(View("n1! n2 n3?"), Change($"add {id} @9"))
        );

        Assert.Equal(suggests, rejection.Detail.Contains("member move", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Member_that_responds_at_both_addresses_moves_if_it_is_one_process(bool isOneProcess)
    {
        var (old, moved) = (Named("n2", "2"), Named("n2", "9"));
        var process = ProcessStamp.Draw(moved);
        var move = (MemberChange.Alter)Change("move n2 @9") with
        {
            Found = new Dictionary<Member, ProcessStamp?>
            {
                [old] = isOneProcess ? process : ProcessStamp.Draw(old),
                [moved] = process,
            },
        };

        Assert.Equal(isOneProcess, _rules.Decide(View("n1! n2"), move) is MembershipDecision.Propose);
    }

    [Theory]
    [InlineData("10.0.0.2", false, false)]
    [InlineData("10.0.0.2", true, true)]
    [InlineData("127.0.0.2", false, true)]
    public void Leader_moves_to_loopback_only_if_all_are_local(string other, bool isForced, bool moves)
    {
        var leader = Named("n1", "1") with { Peer = new("10.0.0.1", 7001) };
        var moved = leader with { Peer = new("127.0.0.1", 7001) };
        var members = ClusterConfiguration.Initial([leader, Named("n2", "2") with { Peer = new(other, 7001) }]);
        var move = new MemberChange.Alter("n1")
        {
            Peer = moved.Peer,
            IsForced = isForced,
            Found = new Dictionary<Member, ProcessStamp?> { [moved] = ProcessStamp.Draw(leader) },
        };

        Assert.Equal(
            moves,
            _rules.Decide(View("n1! n2") with { Current = members }, move) is MembershipDecision.Propose
        );
    }

    private static MembershipView View(string text)
    {
        var parts = text.Split(", ");
        var members = parts[0]
            .Split(' ')
            .Select(word => (Id: word.TrimEnd('!', '?', '-', '*', '~', '#', 'l'), Marks: word))
            .ToArray();
        var configuration = new ClusterConfiguration(
            members.Select(member => new ConfiguredMember(
                Named(member.Id, member.Id[1..]),
                member.Marks.Contains('l', StringComparison.Ordinal) ? MemberRole.Learner : MemberRole.Voter,
                member.Id[0] == 'r' ? Promotion.Never : Promotion.Auto
            )
            {
                IsReplica = member.Id[0] == 'r',
            }),
            stateVersion: members.Any(member => member.Id[0] == 'r') ? 8 : 0
        );
        return new MembershipView(
            configuration,
            parts.Length == 1,
            members.Single(member => member.Marks.EndsWith('!')).Id,
            id =>
                members.Single(member => member.Id == id).Marks[^1] switch
                {
                    '?' => new MemberHealth(TimeSpan.FromSeconds(5), 0),
                    '-' => new MemberHealth(TimeSpan.FromMilliseconds(10), 101) { IsBehind = true },
                    '~' => new MemberHealth(TimeSpan.FromMilliseconds(10), 0) { IsRecovering = true },
                    '#' => new MemberHealth(TimeSpan.FromMilliseconds(10), 0) { HasFailed = true },
                    '*' => new MemberHealth(null, 1000),
                    _ => new MemberHealth(TimeSpan.FromMilliseconds(10), 100),
                }
        );
    }

    private static MemberChange Change(string text)
    {
        var words = text.Split(' ');
        var at = Named(words[1], words.Length > 2 ? words[2][1..] : words[1][1..]);
        return words[0] switch
        {
            "add" => new MemberChange.Add(at, Promotion.Auto) { IsReplica = at.Id[0] == 'r' },
            "promote" => new MemberChange.Alter(words[1]) { Role = MemberRole.Voter },
            "demote" => new MemberChange.Alter(words[1]) { Role = MemberRole.Learner },
            "force" => new MemberChange.Alter(words[1]) { Peer = at.Peer, IsForced = true },
            "move" => new MemberChange.Alter(words[1]) { Url = at.Url, Peer = at.Peer },
            _ => new MemberChange.Remove(words[1]),
        };
    }

    private static Member Named(string id, string number) =>
        new(
            id,
            new Uri($"http://127.0.0.1:80{number}"),
            new IPEndPoint(
                IPAddress.Loopback,
                int.Parse($"70{number}", System.Globalization.CultureInfo.InvariantCulture)
            )
        );
}
