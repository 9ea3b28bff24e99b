using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Tests.Consensus.Membership;

/// <summary>
/// Enumerates the reports about a possible clone. Nodes of two releases must judge alike during an upgrade, so each
/// verdict is compared with that of 0.7.0, which went through the reports one by one.
/// </summary>
public sealed class ForkSurveyTests
{
    private const int SettledIndex = 10;
    private const int ClaimIndex = 30;

    private static readonly Member[] _members =
    [
        .. Enumerable.Range(1, 6).Select(at => new Member($"n{at}", new($"http://n{at}:1"), new($"n{at}", 2))),
    ];

    [Fact]
    public void Verdicts_of_three_voters_are_those_of_the_last_release() => Enumerate(3, newestVoters: 3);

    [Theory, Long, InlineData(3, 2), InlineData(5, 4), InlineData(5, 5)]
    public void Verdicts_of_five_voters_and_of_changing_ones_are_too(int voters, int newestVoters) =>
        Enumerate(voters, newestVoters);

    private static void Enumerate(int voters, int newestVoters)
    {
        var settled = new ConfigurationAt(SettledIndex, 1, ClusterConfiguration.Initial(_members[..voters]));
        var changed = new ConfigurationAt(20, 2, ClusterConfiguration.Initial(_members[..newestVoters]));
        HashSet<(ForkVerdict, SurveyWait)> seen = [];
        foreach (var isStranger in (bool[])[false, true])
        {
            for (var displaced = 0; displaced <= voters; displaced++)
            {
                var claim = new MembersReport(
                    ClaimIndex,
                    new LogMark(3, 40),
                    [7, .. _members[displaced..].Select(ProcessStamp.HashOf)]
                );
                new Walk(claim, isStranger, settled, voters == newestVoters ? settled : changed, seen).Continue([]);
            }
        }

        Assert.Equal(3, seen.Select(one => one.Item1).Distinct().Count());
        Assert.Equal(3, seen.Select(one => one.Item2).Distinct().Count());
    }

    private sealed class Walk(
        MembersReport claim,
        bool isStranger,
        ConfigurationAt settled,
        ConfigurationAt newest,
        HashSet<(ForkVerdict, SurveyWait)> seen
    )
    {
        private readonly ForkSurvey _survey = new(claim, isStranger, settled, newest);
        private readonly MembersReport?[] _kinds = KindsOfReports(claim, settled, newest);
        private readonly HashSet<string> _continued = [];

        /// <summary>Checks the reports so far, and goes on with every report that can come next.</summary>
        public void Continue(List<(Member Voter, int Kind)> arrived)
        {
            var reports = arrived.ToDictionary(one => one.Voter, one => _kinds[one.Kind]);
            var decision = _survey.Decide(reports);
            Assert.Equal(DecideAsBefore(new(arrived.Select(one => (one.Voter, _kinds[one.Kind])))), decision);
            seen.Add(decision);

            // Voters with the same role are interchangeable.
            var state = string.Join(' ', arrived.Select(one => $"{RoleOf(one.Voter)}{one.Kind}").Order());
            if (decision.Wait == SurveyWait.None || !_continued.Add(state))
            {
                return;
            }

            foreach (var voter in _survey.Voters.Except(reports.Keys).DistinctBy(RoleOf))
            {
                for (var kind = 0; kind < _kinds.Length; kind++)
                {
                    Continue([.. arrived, (voter, kind)]);
                }
            }
        }

        private static MembersReport?[] KindsOfReports(
            MembersReport claim,
            ConfigurationAt settled,
            ConfigurationAt newest
        )
        {
            var lagging = new MembersReport(
                SettledIndex,
                new LogMark(1, 15),
                [8, .. _members.Select(ProcessStamp.HashOf)]
            )
            {
                Newest = new LogMark(settled.Term, settled.Index),
            };
            var ahead = new LogMark(3, ClaimIndex);
            var stored = lagging with { Newest = ahead };
            var following = lagging with { HadLeader = true, HasLeader = true };
            var rebuilding = lagging with { Newest = null, HasLeader = true };
            var otherProcess = lagging with { Members = [8], HasLeader = true };
            var confirming = claim with { Newest = ahead, HadLeader = true, HasLeader = true };
            MembersReport?[] kinds = [null, lagging, stored, following, rebuilding, otherProcess, confirming];

            // With five voters, these variants would make the walk many times longer.
            var leaderless = lagging with
            {
                HadLeader = true,
            };
            var contradicting = lagging with { Committed = new LogMark(4, 35) };
            var changing = leaderless with { Newest = new LogMark(newest.Term, newest.Index) };
            var rebuilt = claim with { Newest = null };
            var later = claim with { Index = 50, Newest = new LogMark(3, 50) };
            return settled.Configuration.Majority > 2
                ? kinds
                : [.. kinds, leaderless, contradicting, changing, rebuilt, later];
        }

        private (bool, bool, bool) RoleOf(Member voter) =>
            (
                claim.Lists(voter),
                settled.Configuration.Find(voter.Id) is null,
                newest.Configuration.Find(voter.Id) is null
            );

        private (ForkVerdict, SurveyWait) DecideAsBefore(Queue<(Member, MembersReport?)> arrivals)
        {
            ClusterConfiguration[] known = [settled.Configuration, newest.Configuration];
            var voters = known.SelectMany(one => one.Voters).Select(voter => voter.Member).Distinct().ToList();
            var displaced = voters.FindAll(voter =>
                !claim.Lists(voter) && newest.Configuration.Find(voter.Id)?.Member == voter
            );
            var (verdict, isDisputed, wait, waiting) = (ForkVerdict.None, isStranger, SurveyWait.None, voters.Count);
            var (wasActive, hasWitness) = (false, false);
            HashSet<Member> confirming = [];
            HashSet<Member> lacking = [];
            HashSet<Member> possible = [.. voters];
            while (displaced.Count > 0 || (waiting > 0 && isDisputed && IsMajority(possible)))
            {
                if (arrivals.Count == 0)
                {
                    wait = confirming.Count > 0 && !IsMajority(possible) ? SurveyWait.Brief : SurveyWait.Full;
                    break;
                }

                waiting--;
                var (voter, found) = arrivals.Dequeue();
                var confirms = found?.Index == claim.Index && found.Members.SequenceEqual(claim.Members);
                if (confirms && confirming.Add(voter) && IsMajority(confirming))
                {
                    return (ForkVerdict.None, SurveyWait.None);
                }

                if (displaced.Remove(voter) && found?.Lists(voter) == true)
                {
                    isDisputed = true;
                    verdict = found.HasLeader ? ForkVerdict.Suspected : verdict;
                }

                if (
                    found?.Newest is { } last
                    && (last.Index <= settled.Index || last == new LogMark(newest.Term, newest.Index))
                )
                {
                    lacking.Add(voter);
                    wasActive |= found.HadLeader || claim.HasForkedFrom(found);
                }
                else
                {
                    possible.Remove(voter);
                    hasWitness |= found?.Newest is not null && found.Lists(voter);
                }

                if (isDisputed && wasActive && IsMajority(lacking))
                {
                    return (ForkVerdict.Proven, SurveyWait.None);
                }
            }

            return (isDisputed && !hasWitness && IsMajority(lacking) ? ForkVerdict.Suspected : verdict, wait);

            bool IsMajority(HashSet<Member> some) =>
                Array.TrueForAll(known, one => one.Voters.Count(voter => some.Contains(voter.Member)) >= one.Majority);
        }
    }
}
