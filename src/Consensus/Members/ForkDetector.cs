using System.Collections.Concurrent;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Members;

internal enum ForkVerdict
{
    /// <summary>Nothing contradicts the configuration.</summary>
    None,

    /// <summary>A voter that it displaces still has a leader. After a real change, that soon ends.</summary>
    Suspected,

    Proven,
}

/// <summary>
/// Detects a node that belongs to a copy of this cluster. Another node's committed configuration is believed only if
/// neither this node's log nor its voters, at their configured addresses, contradict it. That is checked at both ends
/// of each connection, and before this node exits on another's word.
/// </summary>
/// <remarks>
/// Any majority of the voters includes one that has stored the next committed configuration. A majority that was rolled
/// back lacks it too, but must follow the node that has it. So the voters count only against a configuration that
/// displaces one of them which is still running, or against a caller that is not a known member.
/// </remarks>
internal sealed class ForkDetector(
    ConsensusOptions options,
    CallerMembership members,
    Func<MembersReport> report,
    Func<Member, IPeerLink> linkTo,
    TimeProvider time
)
{
    // A survey outlives a caller that gives up, and a proof still holds when the voters are unreachable later.
    private readonly ConcurrentDictionary<Question, Task<(ForkVerdict Verdict, long At)>> _surveys = [];

    /// <summary>What this node reports to the others.</summary>
    public MembersReport Own => report();

    /// <param name="claim">The other node's report; null for a release that sends none.</param>
    /// <param name="isStranger">Whether this node knows no member of that node's name.</param>
    public async ValueTask<ForkVerdict> JudgeAsync(MembersReport? claim, bool isStranger = false)
    {
#if CHAOS
        claim = StateMachine.Mutant.Is(StateMachine.MemberMutants.BelieveIsolatedClone) ? null : claim;
#endif
        if (claim is null)
        {
            return ForkVerdict.None;
        }

        var own = Own;
        if (claim.HasForkedFrom(own))
        {
            return ForkVerdict.Proven;
        }

        if (claim.Index <= own.Index || !(isStranger || claim.Displaces(own)))
        {
            return ForkVerdict.None;
        }

        foreach (var old in _surveys.Where(old => old.Key.OwnIndex < own.Index || HasExpired(old.Value)))
        {
            _surveys.TryRemove(old);
        }

        var question = new Question(own.Index, claim.Index, claim.Members.Aggregate(0, HashCode.Combine), isStranger);
        return (await _surveys.GetOrAdd(question, StartAsync)).Verdict;

        async Task<(ForkVerdict, long)> StartAsync(Question asked) =>
            (await SurveyAsync(claim, asked.IsStranger), time.GetTimestamp());
    }

    /// <summary>Whether this node has or promptly finds a leader that has the member at these addresses.</summary>
    public async Task<bool> FindsLeaderWithAsync(Member member)
    {
        if (Own is { HasLeader: true } own)
        {
            return own.IsNewest && own.Lists(member);
        }

        var voters = members.Current.Voters.Where(voter => voter.Id != member.Id);
        var reports = voters.Select(voter => AskAsync(voter.Member)).ToList();
        await ((Task)Task.WhenAll(reports))
            .WaitAsync(options.ElectionTimeout, time)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return reports.Exists(asked =>
            asked is { IsCompletedSuccessfully: true, Result: { Leads: true, IsNewest: true } leader }
            && leader.Lists(member)
        );
    }

    private bool HasExpired(Task<(ForkVerdict Verdict, long At)> survey) =>
        survey.IsCompletedSuccessfully
            ? survey.Result.Verdict != ForkVerdict.Proven
                && time.GetElapsedTime(survey.Result.At) > options.ElectionTimeout * 2
            : survey.IsCompleted;

    private async Task<ForkVerdict> SurveyAsync(MembersReport claim, bool isStranger)
    {
        // After a restart, nobody may know yet that the newest configuration is committed. Then both must agree.
        var (settled, newest) = (members.Settled, members.Newest);
        newest = newest.Index < claim.Index ? newest : settled;
        ClusterConfiguration[] known = [settled.Configuration, newest.Configuration];
        var voters = known.SelectMany(one => one.Voters).Select(voter => voter.Member).Distinct().ToList();

        // A change that this node has stored itself is not in doubt.
        var displaced = voters.FindAll(voter =>
            !claim.Members.IsEmpty && !claim.Lists(voter) && members.Find(voter.Id) == voter
        );
        if (claim.Index <= settled.Index || (!isStranger && displaced.Count == 0))
        {
            return ForkVerdict.None;
        }

        var waiting = voters.ConvertAll(async voter => (Voter: voter, Report: await AskAsync(voter)));
        var (verdict, isDisputed) = (ForkVerdict.None, isStranger);
        HashSet<Member> lacking = [];
        HashSet<Member> possible = [.. voters];
        while (displaced.Count > 0 || (isDisputed && IsMajority(possible)))
        {
            var next = await Task.WhenAny(waiting);
            waiting.Remove(next);
            var (voter, found) = await next;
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
            }
            else
            {
                possible.Remove(voter);
            }

            if (isDisputed && IsMajority(lacking))
            {
                return ForkVerdict.Proven;
            }
        }

        return verdict;

        bool IsMajority(HashSet<Member> some) =>
            Array.TrueForAll(known, one => one.Voters.Count(voter => some.Contains(voter.Member)) >= one.Majority);
    }

    // It has its own link, because a failed probe makes a link drop its connections to an alternative address.
    private async Task<MembersReport?> AskAsync(Member voter)
    {
        if (voter.Id == options.Self.Id)
        {
            return voter == options.Self ? Own : null;
        }

        using var link = linkTo(voter);
        return await link.GetMembersAsync();
    }

    private readonly record struct Question(long OwnIndex, long Index, int Members, bool IsStranger);
}
