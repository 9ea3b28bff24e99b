using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Members;

internal enum ForkVerdict
{
    /// <summary>Nothing contradicts the configuration.</summary>
    None,

    /// <summary>Some voters contradict it. After a real change, that soon ends.</summary>
    Suspected,

    Proven,
}

/// <summary>How long a survey waits for the next report.</summary>
internal enum SurveyWait
{
    /// <summary>The verdict is final.</summary>
    None,

    /// <summary>One voter has the change, and too few are left to disprove it.</summary>
    Brief,

    /// <summary>The next voter could still expose a copy.</summary>
    Full,
}

/// <summary>
/// Decides from the voters' reports whether another node's committed configuration, the claim, belongs to a copy of
/// this cluster. It has no clock, tasks or sockets; <see cref="ForkDetector"/> collects the reports.
/// </summary>
/// <remarks>
/// Any majority of the voters includes one that has stored the next committed configuration. A majority that was rolled
/// back lacks it too, but must follow the node that has it. So the voters count only against a configuration that
/// displaces one of them which is still running, or against a caller that is not a known member. Voters that have
/// had no leader since they started may include a replaced machine, so they yield to one voter that has the change.
/// </remarks>
internal sealed class ForkSurvey
{
    private readonly MembersReport _claim;
    private readonly bool _isStranger;
    private readonly ConfigurationAt _settled;
    private readonly ConfigurationAt _newest;
    private readonly List<Member> _displaced;

    /// <param name="isStranger">Whether this node knows no member with the name of the claiming node.</param>
    /// <param name="settled">This node's newest configuration that is known to be committed.</param>
    /// <param name="newest">The newest one in its log.</param>
    public ForkSurvey(MembersReport claim, bool isStranger, ConfigurationAt settled, ConfigurationAt newest)
    {
        (_claim, _isStranger, _settled) = (claim, isStranger, settled);

        // After a restart, nobody may know yet that the newest configuration is committed. Then both must agree.
        _newest = newest.Index < claim.Index ? newest : settled;
        List<Member> voters = [.. VotersOf(settled).Union(VotersOf(_newest))];

        // A change that this node has stored itself is not in doubt.
        _displaced = voters.FindAll(voter =>
            !claim.Members.IsEmpty && !claim.Lists(voter) && newest.Configuration.Find(voter.Id)?.Member == voter
        );
        Voters = claim.Index > settled.Index && (isStranger || _displaced.Count > 0) ? voters : [];
    }

    /// <summary>The voters to ask; none if the claim is not in doubt.</summary>
    public IReadOnlyList<Member> Voters { get; }

    /// <summary>The verdict if no further report arrives, and how long to wait for one.</summary>
    /// <param name="reports">The reports so far, with null for a voter that could not be asked.</param>
    public (ForkVerdict Verdict, SurveyWait Wait) Decide(IReadOnlyDictionary<Member, MembersReport?> reports)
    {
        // The rest can't outvote such a majority, and a voter that was removed because it hangs never responds.
        var confirming = VotersWhose((_, report) => Confirms(report));
        if (Voters.Count == 0 || IsMajority(confirming))
        {
            return (ForkVerdict.None, SurveyWait.None);
        }

        var lacking = VotersWhose((_, report) => LacksChange(report));
        var disputing = VotersWhose((voter, report) => _displaced.Contains(voter) && report.Lists(voter));
        var isDisputed = _isStranger || disputing.Count > 0;
        var isOutvoted = isDisputed && IsMajority(lacking);
        if (isOutvoted && lacking.Exists(voter => WasActive(reports[voter]!)))
        {
            return (ForkVerdict.Proven, SurveyWait.None);
        }

        // Being outvoted is no proof yet, because a voter that has the change may still start.
        var witnesses = VotersWhose((voter, report) => HasChange(report) && report.Lists(voter));
        var isSuspected = (isOutvoted && witnesses.Count == 0) || disputing.Exists(voter => reports[voter]!.HasLeader);
        List<Member> awaited = [.. Voters.Except(reports.Keys)];
        return (
            isSuspected ? ForkVerdict.Suspected : ForkVerdict.None,
            WaitFor(awaited, lacking, isDisputed, isConfirmed: confirming.Count > 0)
        );

        List<Member> VotersWhose(Func<Member, MembersReport, bool> holds) =>
            [.. Voters.Where(voter => reports.GetValueOrDefault(voter) is { } report && holds(voter, report))];
    }

    private static IEnumerable<Member> VotersOf(ConfigurationAt at) =>
        at.Configuration.Voters.Select(one => one.Member);

    private SurveyWait WaitFor(List<Member> awaited, List<Member> lacking, bool isDisputed, bool isConfirmed)
    {
        var canBeOutvoted = IsMajority([.. awaited, .. lacking]);
        var needsReport = awaited.Exists(voter => _displaced.Contains(voter) || (isDisputed && canBeOutvoted));
        return needsReport switch
        {
            false => SurveyWait.None,
            true when isConfirmed && !canBeOutvoted => SurveyWait.Brief,
            true => SurveyWait.Full,
        };
    }

    private bool Confirms(MembersReport report) =>
        report.Index == _claim.Index && report.Members.SequenceEqual(_claim.Members);

    // A voter that may have lost its log neither lacks the change nor has it.
    private bool LacksChange(MembersReport report) =>
        report.Newest is { } last && (last.Index <= _settled.Index || last == new LogMark(_newest.Term, _newest.Index));

    private bool HasChange(MembersReport report) => report.Newest is not null && !LacksChange(report);

    private bool WasActive(MembersReport report) => report.HadLeader || _claim.HasForkedFrom(report);

    private bool IsMajority(List<Member> some) =>
        VotersOf(_settled).Count(some.Contains) >= _settled.Configuration.Majority
        && VotersOf(_newest).Count(some.Contains) >= _newest.Configuration.Majority;
}
