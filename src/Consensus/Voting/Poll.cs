using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Node.Consensus.Voting;

internal enum PollKind
{
    /// <summary>
    /// A pre-vote right after startup. It needs every voter, because an unreachable one may be the leader.
    /// </summary>
    RollCall,

    /// <summary>A pre-vote: whether the voters would vote for the candidate.</summary>
    PreVote,

    Vote,

    /// <summary>
    /// A check that those who voted for the candidate still know their vote. One that has lost its disk meanwhile might
    /// follow the old leader again.
    /// </summary>
    Confirmation,
}

/// <summary>A voter's response in a poll.</summary>
internal enum Ballot
{
    Yes,

    No,

    Unreachable,
}

/// <summary>One round of a candidate's requests, and the responses so far. The candidate agrees with itself.</summary>
/// <param name="majority">How many must agree, the candidate among them.</param>
internal sealed class Poll(PollKind kind, VoteRequest request, string self, string[] others, int majority)
{
    private readonly SortedDictionary<string, Ballot> _ballots = new(StringComparer.Ordinal);

    // For each voter that has shown that it is alive: until when its vote is expected.
    private readonly Dictionary<string, TimeSpan> _expectedUntil = [];

    public PollKind Kind => kind;

    public VoteRequest Request => request;

    public string[] Others => others;

    public int Majority => majority;

    /// <summary>
    /// The candidate's last leader contact when the poll started. Later contact ends the poll. All times here count
    /// from the node's start.
    /// </summary>
    public TimeSpan? LastContactAt { get; init; }

    /// <summary>Whether the candidate has an empty folder, and wants to bootstrap a cluster.</summary>
    public bool IsBootstrap { get; init; }

    /// <summary>
    /// Until then a majority is not enough while a response is missing, because the missing voter may veto the poll.
    /// </summary>
    public TimeSpan WaitsForAllUntil { get; init; }

    /// <summary>The poll is lost if it is still open then.</summary>
    public TimeSpan Deadline { get; init; }

    /// <summary>The latest end, while the candidate can expect to win; null if no vote is saved.</summary>
    public TimeSpan? ExtendedDeadline { get; init; }

    /// <summary>The pre-vote that led to this election; null for none, as in a hand-over.</summary>
    public Poll? PreVote { get; init; }

    /// <summary>The deadline that applies, given the responses so far.</summary>
    public TimeSpan EndsAt =>
        ExtendedDeadline is { } extended
            ? TimeSpan.FromTicks(Math.Clamp(ExpectsToWinUntil.Ticks, Deadline.Ticks, extended.Ticks))
            : Deadline;

    // A missing vote is expected only from a voter that responded to the pre-vote, and so not from a frozen leader.
    private TimeSpan ExpectsToWinUntil =>
        others
            .Except(_ballots.Keys)
            .Where(voter => PreVote?.HasReached(voter) ?? _ballots.Values.All(ballot => ballot == Ballot.Yes))
            .Select(voter => _expectedUntil.GetValueOrDefault(voter))
            .OrderDescending()
            .ElementAtOrDefault(majority - Votes.Length - 1);

    /// <summary>Those who agree, the candidate among them.</summary>
    public string[] Votes => [self, .. _ballots.Where(one => one.Value == Ballot.Yes).Select(one => one.Key)];

    /// <summary>The other voters' responses, as text for operators.</summary>
    public string Responses => string.Join(", ", _ballots.Select(one => $"{one.Key} {Describe(one.Value)}"));

    public bool HasRejection => _ballots.ContainsValue(Ballot.No);

    public void Add(string voter, Ballot ballot) => _ballots[voter] = ballot;

    public void Expect(string voter, TimeSpan until) => _expectedUntil[voter] = until;

    /// <summary>Whether it is won; null while it is open.</summary>
    public bool? IsWon(TimeSpan now)
    {
        var yes = Votes.Length;
        var missing = others.Length - _ballots.Count;
        var waitsForAll = now < WaitsForAllUntil;
        var isVetoed = waitsForAll && _ballots.Values.Any(ballot => ballot != Ballot.Yes);
        if (yes + missing < majority || isVetoed)
        {
            return false;
        }

        if (yes >= majority && (missing == 0 || !waitsForAll))
        {
            return true;
        }

        return now < EndsAt ? null : false;
    }

    private bool HasReached(string voter) =>
        _ballots.TryGetValue(voter, out var ballot) && ballot != Ballot.Unreachable;

    private static string Describe(Ballot ballot) =>
        ballot switch
        {
            Ballot.Yes => "agrees",
            Ballot.No => "disagrees",
            _ => "can't be reached",
        };
}
