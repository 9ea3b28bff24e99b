using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Tests.Consensus.Elections;

/// <summary>The rules of n2, in term 5 with ten entries. It heard its leader n1 at the start.</summary>
public sealed class ElectionRulesTests
{
    private static readonly TimeSpan _timeout = TimeSpan.FromMilliseconds(600);

    private static readonly NodeView _follower = new()
    {
        Term = 5,
        LastIndex = 10,
        LastTerm = 5,
        Voters = ["n1", "n2", "n3"],
        LastLeader = "n1",
        LastContactAt = TimeSpan.Zero,
    };

    private static readonly NodeView _new = new() { Disk = DiskState.New, Voters = ["n1", "n2", "n3"] };

    [Theory]
    [InlineData(FailoverMode.Automatic, "", 1, true)]
    [InlineData(FailoverMode.Automatic, "", 0.9, false)]
    [InlineData(FailoverMode.Automatic, "rebuilding", 9, false)]
    [InlineData(FailoverMode.Automatic, "new", 9, false)]
    [InlineData(FailoverMode.Automatic, "learner called", 9, false)]
    [InlineData(FailoverMode.Automatic, "drained", 3.9, false)]
    [InlineData(FailoverMode.Automatic, "drained", 4, true)]
    [InlineData(FailoverMode.Automatic, "drained rebuilding", 9, false)]
    [InlineData(FailoverMode.Manual, "", 9, false)]
    [InlineData(FailoverMode.Manual, "drained", 9, false)]
    [InlineData(FailoverMode.Manual, "called", 0.5, true)]
    [InlineData(FailoverMode.Manual, "called drained", 1, false)]
    public void Mode_disk_drain_and_silence_decide_who_stands(
        FailoverMode mode,
        string state,
        double timeouts,
        bool asks
    )
    {
        var words = state.Split(' ');
        var rules = Rules(mode);
        (rules.IsDrained, rules.IsCampaignRequested) = (words.Contains("drained"), words.Contains("called"));
        var view = _follower with { Voters = words.Contains("learner") ? ["n1", "n3"] : _follower.Voters };
        view = view with { Disk = words.Contains("new") ? DiskState.New : view.Disk };
        view = view with { Disk = words.Contains("rebuilding") ? DiskState.Rebuilding : view.Disk };

        Assert.Equal(asks, rules.Next(view, _timeout * timeouts) is Step.SendPoll);
    }

    [Theory]
    [InlineData("n1", null, 0)]
    [InlineData("n2", null, 1)]
    [InlineData("n2", "n1", 0)]
    [InlineData("n1", "n4", 0)]
    [InlineData("n3", "n4", 2)]
    [InlineData("n4", "n4", 3)]
    public void The_nodes_after_the_leader_stand_one_after_the_other(string self, string? leader, int rank) =>
        Assert.Equal(rank, CampaignOrder.RankOf(self, leader, ["n1", "n2", "n3", "n4"]));

    [Theory]
    [InlineData(100, 100, 100, 600)]
    [InlineData(0, 0, 0, 600)]
    [InlineData(300, 200, 100, 600)]
    [InlineData(100, 100, 200, 700)]
    [InlineData(100, 0, 1, 800)]
    public void Higher_priorities_stand_first_and_priority_0_last(int leader, int own, int other, int dueMs)
    {
        var view = _follower with
        {
            PriorityOf = id =>
                id switch
                {
                    "n1" => leader,
                    "n2" => own,
                    _ => other,
                },
        };

        var wait = Assert.IsType<Step.Wait>(Rules(FailoverMode.Automatic).Next(view, default));

        Assert.Equal(TimeSpan.FromMilliseconds(dueMs), wait.For);
    }

    [Fact]
    public void Stopping_node_does_not_take_the_lead_back_by_its_priority()
    {
        var rules = Rules(FailoverMode.Automatic);
        rules.IsStopping = true;
        var view = _follower with { PriorityOf = id => id == "n2" ? 200 : 100 };

        Assert.Equal("is stopping", rules.AcceptTakeOver(5, view, default));
    }

    [Fact]
    public void Order_counts_for_one_term_and_one_election_timeout()
    {
        var rules = Rules(FailoverMode.Manual);
        Assert.Equal("is in term 5, not 4", rules.AcceptTakeOver(4, _follower, default));
        Assert.Equal("is not a voter", rules.AcceptTakeOver(5, _follower with { Voters = ["n1"] }, default));
        Assert.Equal(
            "is new, and has yet to catch up",
            rules.AcceptTakeOver(5, _follower with { Disk = DiskState.New }, default)
        );
        Assert.False(rules.IsCleared(_follower, default));

        Assert.Null(rules.AcceptTakeOver(5, _follower, default));

        Assert.True(rules.IsCleared(_follower with { LastContactAt = _timeout / 4 }, _timeout / 2));
        Assert.False(rules.IsCleared(_follower with { Term = 6 }, _timeout / 2));
        Assert.False(rules.IsCleared(_follower, _timeout));
    }

    [Theory]
    [InlineData(10, true)]
    [InlineData(9, false)]
    public void Heir_whose_log_is_behind_deposes_nobody(long lastIndex, bool isAsked) =>
        Assert.Equal(
            isAsked ? VoteVerdict.Vote : VoteVerdict.Refuse,
            Rules().Respond("n3", new VoteRequest(VoteKind.HandedOver, 6, lastIndex, 5), _follower, _timeout / 2)
        );

    [Theory]
    [InlineData(true, 6, 6, true)]
    [InlineData(false, 5, 6, true)]
    [InlineData(false, 5, 5, false)]
    public void Manual_leader_stands_again_only_if_an_election_deposed_it(bool leads, long midway, long term, bool asks)
    {
        var rules = Rules(FailoverMode.Manual);
        rules.Next(_follower with { Leads = true }, _timeout);
        rules.Next(_follower with { Leads = leads, Term = midway }, _timeout);
        rules.Next(_follower with { Term = term }, _timeout * 2);

        Assert.Equal(asks, rules.Next(_follower with { Term = term }, _timeout * 4) is Step.SendPoll);
    }

    [Fact]
    public void One_no_is_outvoted_and_a_hanging_voter_is_given_up()
    {
        var (rules, view) = (Rules(), _follower with { Voters = ["n1", "n2", "n3", "n4", "n5"] });
        var poll = Assert.IsType<Step.SendPoll>(rules.Next(view, _timeout)).Poll;
        poll.Add("n1", Ballot.No);
        poll.Add("n3", Ballot.Yes);
        Assert.IsType<Step.Wait>(rules.Next(view, _timeout));

        poll.Add("n4", Ballot.Yes);

        Assert.IsType<Step.Campaign>(rules.Next(view, _timeout));
        Assert.Equal("n1 disagrees, n3 agrees, n4 agrees", poll.Responses);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Candidate_waits_for_a_slow_voter_but_not_for_a_frozen_leader(bool isSplit)
    {
        var (rules, candidate) = (Rules(), _follower with { Term = 6 });
        Assert.IsType<Step.SendPoll>(rules.Next(_follower, _timeout)).Poll.Add("n3", Ballot.Yes);
        Assert.IsType<Step.Campaign>(rules.Next(_follower, _timeout));
        var election = rules.BeginElection(6, candidate, _timeout);

        rules.Record(election, "n3", isSplit ? Ballot.No : Ballot.Unreachable, took: _timeout);
        rules.RecordAlive(election, "n3", _timeout * (isSplit ? 1 : 9));

        Assert.Equal(isSplit, rules.Next(candidate, _timeout * (isSplit ? 1.5 : 10)) is Step.Count);
    }

    [Theory]
    [InlineData(1, 1, false)]
    [InlineData(0, 3, false)]
    [InlineData(1, 3, true)]
    public void Candidate_with_late_votes_lets_a_longer_log_campaign(int longerBy, int timeouts, bool agrees)
    {
        var (rules, candidate) = (Rules(), _follower with { Term = 6 });
        Assert.IsType<Step.SendPoll>(rules.Next(_follower, _timeout)).Poll.Add("n3", Ballot.Yes);
        Assert.IsType<Step.Campaign>(rules.Next(_follower, _timeout));
        rules.BeginElection(6, candidate, _timeout);
        var request = new VoteRequest(VoteKind.PreVote, 6, candidate.LastIndex + longerBy, candidate.LastTerm);

        Assert.Equal(agrees, rules.Respond("n1", request, candidate, _timeout * timeouts) == VoteVerdict.Agree);
    }

    [Fact]
    public void Heartbeat_after_the_pre_vote_withdraws_the_clearance()
    {
        var rules = Rules();
        Assert.IsType<Step.SendPoll>(rules.Next(_follower, _timeout)).Poll.Add("n3", Ballot.Yes);
        Assert.IsType<Step.Campaign>(rules.Next(_follower, _timeout));

        Assert.True(rules.IsCleared(_follower, _timeout));
        Assert.False(rules.IsCleared(_follower with { LastContactAt = _timeout }, _timeout));
    }

    [Theory]
    [InlineData("n3", "n2", false)]
    [InlineData("n2", "n3", true)]
    public void Of_two_overlapping_pre_votes_only_the_earlier_rank_stands(string self, string other, bool stands)
    {
        var (rules, now) = (new ElectionRules(self, default, _timeout, () => 0), _timeout * 2);
        var poll = Assert.IsType<Step.SendPoll>(rules.Next(_follower, now)).Poll;

        Assert.Equal(VoteVerdict.Agree, rules.Respond(other, poll.Request, _follower, now));
        poll.Add(other, Ballot.Yes);

        Assert.Equal(stands, rules.Next(_follower, now) is Step.Campaign);
    }

    [Fact]
    public void Chance_parts_two_nodes_that_give_way_to_each_other()
    {
        static TimeSpan AfterGivingWay(double chance)
        {
            var (rules, now) = (new ElectionRules("n3", default, _timeout, () => chance), _timeout * 2);
            for (var round = 0; round < 3; round++)
            {
                var poll = Assert.IsType<Step.SendPoll>(rules.Next(_follower, now)).Poll;
                Assert.Equal(VoteVerdict.Agree, rules.Respond("n2", poll.Request, _follower, now));
                now += Assert.IsType<Step.Wait>(rules.Next(_follower, now)).For;
            }

            return now;
        }

        Assert.True(AfterGivingWay(chance: 0.9) - AfterGivingWay(chance: 0) > _timeout / 2);
    }

    [Fact]
    public void Chance_parts_two_nodes_that_lose_again_and_again()
    {
        TimeSpan PauseAfterFailures(double chance)
        {
            var (rules, now, pause) = (
                new ElectionRules("n2", default, _timeout, () => chance),
                _timeout,
                TimeSpan.Zero
            );
            for (var failures = 0; failures < 8; failures++, now += pause)
            {
                var poll = Assert.IsType<Step.SendPoll>(rules.Next(_follower, now)).Poll;
                poll.Add("n1", Ballot.Unreachable);
                poll.Add("n3", Ballot.No);
                pause = Assert.IsType<Step.Wait>(rules.Next(_follower, now)).For;
            }

            return pause;
        }

        Assert.Equal((_timeout * 0.5, _timeout * 1.25), (PauseAfterFailures(0), PauseAfterFailures(0.75)));
    }

    [Theory]
    [InlineData(true, 3)]
    [InlineData(false, 0)]
    public void Vote_of_one_who_has_lost_its_disk_since_elects_nobody(bool remembers, int votes)
    {
        var (rules, view) = (Rules(), _follower with { Voters = ["n1", "n2", "n3", "n4", "n5"] });
        var election = rules.BeginElection(5, view, _timeout);
        election.Add("n3", Ballot.Yes);
        election.Add("n4", Ballot.Yes);
        var again = Assert.IsType<Step.SendPoll>(rules.Next(view, _timeout)).Poll;
        Assert.Equal(["n3", "n4"], again.Others);

        again.Add("n3", remembers ? Ballot.Yes : Ballot.No);
        again.Add("n4", Ballot.Yes);

        Assert.Equal(votes, Assert.IsType<Step.Count>(rules.Next(view, _timeout)).Votes.Length);
    }

    [Theory]
    [InlineData("n1", 0, "Yes")]
    [InlineData("n1", 0, "Unreachable")]
    [InlineData("n2", 2, "Yes")]
    [InlineData("n2", 2, "No")]
    [InlineData("n2", 2, "Unreachable")]
    [InlineData("n2", 2, null)]
    public void Empty_folders_begin_a_cluster_only_if_all_voters_agree(string self, int timeouts, string? third)
    {
        var (rules, asked) = (new ElectionRules(self, default, _timeout, () => 0), _timeout * timeouts);
        var poll = Assert.IsType<Step.SendPoll>(rules.Next(_new, asked)).Poll;
        poll.Add(poll.Others[0], Ballot.Yes);
        Assert.IsType<Step.Wait>(rules.Next(_new, asked + (_timeout * 1.9)));

        if (third is not null)
        {
            poll.Add("n3", Enum.Parse<Ballot>(third));
        }

        Assert.Equal(third == "Yes", rules.Next(_new, asked + (_timeout * 2)) is Step.Campaign);
    }

    [Fact]
    public void Empty_folder_votes_only_until_it_knows_of_entries()
    {
        var (rules, first) = (Rules(), new VoteRequest(VoteKind.Vote, 1, 0, 0));
        Assert.Equal(VoteVerdict.Vote, rules.Respond("n3", first, _new, _timeout));
        Assert.Equal(
            VoteVerdict.Refuse,
            rules.Respond("n3", first, _new with { LastContactAt = TimeSpan.Zero }, _timeout * 9)
        );

        Assert.Equal(
            VoteVerdict.Refuse,
            rules.Respond("n3", first with { LastIndex = 1, LastTerm = 1 }, _new, _timeout)
        );

        Assert.Equal(VoteVerdict.Refuse, rules.Respond("n3", first, _new, _timeout));
    }

    [Fact]
    public void Node_that_may_not_stand_forgets_a_silent_leader() =>
        Assert.IsType<Step.ForgetLeader>(
            Rules(FailoverMode.Manual).Next(_follower with { KnowsLeader = true }, _timeout)
        );

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Nobody_is_asked_while_a_leaders_first_request_is_in_progress(bool isCalled)
    {
        var (rules, now) = (Rules(), _timeout / 2);
        rules.IsCampaignRequested = isCalled;

        var step = rules.Next(_follower with { Voters = ["n2", "n3"], LastLeader = null, LastContactAt = now }, now);

        Assert.IsType<Step.Wait>(step);
    }

    private static ElectionRules Rules(FailoverMode mode = FailoverMode.Automatic) =>
        new("n2", mode, _timeout, () => 0.5);
}
