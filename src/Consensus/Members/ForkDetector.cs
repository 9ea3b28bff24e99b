using System.Collections.Concurrent;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Detects a node that belongs to a copy of this cluster. Another node's committed configuration is believed only if
/// neither this node's log nor its voters, at their configured addresses, contradict it. That is checked at both ends
/// of each connection, and before this node exits on another's word. <see cref="ForkSurvey"/> has the rules.
/// </summary>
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

    private volatile Task<(bool HasMissed, long At)>? _startupSurvey;
    private volatile bool _hasLed;

    // The configuration that this node has believed before its first leader. That leader is no evidence against it.
    private long _awaitedIndex;

    /// <summary>What this node reports to the others.</summary>
    public MembersReport Own
    {
        get
        {
            var own = report();
            var isCatchingUp = own.Newest?.Index < Volatile.Read(ref _awaitedIndex);
            return own with { HadLeader = _hasLed || (own.HadLeader && !isCatchingUp) };
        }
    }

    private TimeSpan TimeoutForVoter => options.ElectionTimeout * 3;

    // A voter that could still expose a copy gets the time of two handshakes, because a wrong verdict can lose writes.
    private TimeSpan TimeoutForDecidingVoter =>
        TimeSpan.FromSeconds(Math.Max(5, options.ElectionTimeout.TotalSeconds * 8));

    public void OnElected() => _hasLed = true;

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
        var (verdict, _) = await _surveys.GetOrAdd(question, StartAsync);
        if (verdict == ForkVerdict.None && !own.HadLeader)
        {
            Volatile.Write(ref _awaitedIndex, claim.Index);
        }

        return verdict;

        async Task<(ForkVerdict, long)> StartAsync(Question asked) =>
            (await SurveyAsync(claim, asked.IsStranger), time.GetTimestamp());
    }

    /// <summary>Whether a committed configuration seems to be that of a copy of this cluster.</summary>
    public async Task<bool> IsForkAsync(ConfigurationAt claim) =>
        await JudgeAsync(
            new MembersReport(claim.Index, Committed: default, MembersReport.HashesOf(claim.Configuration))
        ) != ForkVerdict.None;

    /// <summary>Whether a member seems to follow a copy of this cluster that has displaced this node.</summary>
    public async Task<bool> FollowsCopyAsync(Member member) =>
        await AskAsync(member) is { } found
        && members.Find(options.Self.Id) is { } listed
        && !found.Lists(listed)
        && await JudgeAsync(found) != ForkVerdict.None;

    /// <summary>
    /// Whether a voter has committed a move or a removal while this node was down. A replaced machine could form a
    /// majority with others that have missed it, so a node asks every voter before its first election.
    /// </summary>
    public async Task<bool> HasMissedChangeAsync()
    {
        if (Own.HadLeader)
        {
            return false;
        }

        // An unresponsive voter takes longer than a poll lasts, so the next polls use the result.
        var survey = _startupSurvey;
        if (survey is null || (survey.IsCompleted && IsOutdated(await survey)))
        {
            _startupSurvey = survey = StartAsync();
        }

        return (await survey).HasMissed;

        bool IsOutdated((bool HasMissed, long At) result) =>
            result.HasMissed || time.GetElapsedTime(result.At) > options.ElectionTimeout * 4;

        async Task<(bool, long)> StartAsync()
        {
            var ahead = await Task.WhenAll(members.Current.Voters.Select(IsAheadAsync));
            return (Array.Exists(ahead, static isAhead => isAhead), time.GetTimestamp());
        }

        async Task<bool> IsAheadAsync(ConfiguredMember voter) =>
            await AskWithinAsync(voter.Member, TimeoutForVoter) is { Newest: not null } found
            && found.Index > members.NewestIndex
            && found.Displaces(Own)
            && await JudgeAsync(found) != ForkVerdict.Proven;
    }

    /// <summary>
    /// Whether this node's move was committed with a voter that another node also knows at that address. Its side may
    /// then have the only copies of acknowledged writes.
    /// </summary>
    public async Task<bool> HasTakenOverAsync(MembersReport other)
    {
        if (!Own.Lists(options.Self))
        {
            return false;
        }

        var settled = members.Settled.Configuration;
        var shared = settled.Voters.Select(voter => voter.Member).Where(other.Lists).ToList();
        return settled.Voters.Count() - shared.Count < settled.Majority
            || Array.Exists(await Task.WhenAll(shared.Select(AskAsync)), found => found?.Lists(options.Self) == true);
    }

    /// <summary>Whether this node has or promptly finds a leader that has the member at these addresses.</summary>
    public async Task<bool> FindsLeaderWithAsync(Member member)
    {
        if (Own is { HasLeader: true } own)
        {
            return own.IsNewest && own.Lists(member);
        }

        var voters = members.Current.Voters.Where(voter => voter.Id != member.Id);
        var reports = await Task.WhenAll(voters.Select(voter => AskWithinAsync(voter.Member, options.ElectionTimeout)));
        return Array.Exists(reports, found => found is { Leads: true, IsNewest: true } && found.Lists(member));
    }

    private async Task<MembersReport?> AskWithinAsync(Member voter, TimeSpan timeout)
    {
        var asking = AskAsync(voter);
        await ((Task)asking).WaitAsync(timeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return asking.IsCompletedSuccessfully ? await asking : null;
    }

    private bool HasExpired(Task<(ForkVerdict Verdict, long At)> survey) =>
        survey.IsCompletedSuccessfully
            ? survey.Result.Verdict != ForkVerdict.Proven
                && time.GetElapsedTime(survey.Result.At) > options.ElectionTimeout * 2
            : survey.IsCompleted;

    private async Task<ForkVerdict> SurveyAsync(MembersReport claim, bool isStranger)
    {
        var survey = new ForkSurvey(claim, isStranger, members.Settled, members.Newest);

        // The first handshakes of a process are slow, and may time out although the voter is reachable.
        var isStarting = !Own.HadLeader;
        var waiting = survey
            .Voters.Select(async voter =>
                (Voter: voter, Report: await AskAsync(voter) ?? (isStarting ? await AskAsync(voter) : null))
            )
            .ToList();
        Dictionary<Member, MembersReport?> reports = [];
        while (true)
        {
            var (verdict, wait) = survey.Decide(reports);
            if (wait == SurveyWait.None)
            {
                return verdict;
            }

            var timeout = wait == SurveyWait.Brief ? TimeoutForVoter : TimeoutForDecidingVoter;
            var responding = Task.WhenAny(waiting);
            await ((Task)responding).WaitAsync(timeout, time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!responding.IsCompleted)
            {
                return verdict;
            }

            var next = await responding;
            waiting.Remove(next);
            var (voter, report) = await next;
            reports.Add(voter, report);
        }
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
