using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// One process: the real <see cref="ElectionRules"/> and <see cref="HandOverRules"/> around a small model of the
/// library's vote and rounds, and of the recovery from a lost disk. A leader writes and reads once in each round, and
/// sends its whole log.
/// </summary>
internal sealed class ModelNode : ISimulatedNode
{
    private readonly ModelCluster _cluster;
    private readonly ElectionRules _rules;
    private readonly HandOverRules _handOvers = new(ModelCluster.HandOverAfter);
    private readonly Dictionary<int, (long Term, TimeSpan At, long Match)> _acknowledged = [];
    private readonly TimeSpan _startedAt;
    private readonly List<Action> _held = [];
    private long _term;
    private int? _vote;
    private long[] _log;
    private DiskState _disk;
    private int? _lastLeader;
    private TimeSpan? _heardAt;
    private TimeSpan _provenAt;
    private TimeSpan _writesFrom;
    private long _timer;
    private bool _knowsLeader;
    private bool _isCandidate;

    public ModelNode(ModelCluster cluster, int number, StartState state)
        : this(cluster, number, state.Term, state.Vote, [.. state.Log], state.IsNew ? DiskState.New : DiskState.Intact)
    { }

    private ModelNode(ModelCluster cluster, int number, long term, int? vote, long[] log, DiskState disk)
    {
        (_cluster, Number, _term, _vote, _log, _disk, _startedAt) = (
            cluster,
            number,
            term,
            vote,
            log,
            disk,
            cluster.Now
        );
        _rules = new ElectionRules(
            History.NameOf(number),
            cluster.Mode,
            ModelCluster.Timeout,
            cluster.Random.NextDouble
        );
        cluster.After(default, this, () => { });
    }

    public int Number { get; }

    public bool IsUp { get; set; } = true;

    public bool Leads
    {
        get => field && IsUp;
        private set;
    }

    public bool IsWhole => _disk == DiskState.Intact;

    public bool HasEntries => _log.Length > 0;

    public long Term => _term;

    public long Applied { get; private set; }

    public bool IsHung { get; set; }

    public bool IsFrozen
    {
        get;
        set
        {
            field = value;
            if (!value)
            {
                _held.ForEach(action => _cluster.After(default, this, action));
                _held.Clear();
            }
        }
    }

    private History History => _cluster.History;

    private TimeSpan Now => _cluster.Now - _startedAt;

    private IEnumerable<int> Others => Enumerable.Range(0, _cluster.Names.Length).Where(other => other != Number);

    private NodeView View =>
        new()
        {
            Term = _term,
            LastIndex = _log.Length,
            LastTerm = _log.LastOrDefault(),
            Leads = Leads,
            KnowsLeader = _knowsLeader,
            Disk = _disk,
            Voters = _cluster.Names,
            PriorityOf = id => _cluster.Priorities[History.NumberOf(id)],
            LastLeader = _lastLeader is { } leader ? _cluster.Names[leader] : null,
            LastContactAt = _heardAt,
        };

    /// <summary>The next process on this node's disk.</summary>
    public ModelNode Restart(Loss loss) =>
        loss == Loss.Nothing
            ? new(_cluster, Number, _term, _vote, _log, _disk)
            : new(_cluster, Number, 0, null, [], loss == Loss.Disk ? DiskState.New : DiskState.Rebuilding);

    /// <summary>Handles an event, and then takes the steps that the rules want.</summary>
    public void Run(Action action)
    {
        if (IsUp && IsFrozen)
        {
            _held.Add(action);
        }
        else if (IsUp)
        {
            action();
            while (Take(_rules.Next(View, Now))) { }
        }
    }

    public void Call(bool isCalled) => _cluster.After(default, this, () => _rules.IsCampaignRequested = isCalled);

    public void FindGone(int leader) => _rules.LeaderGone(_cluster.Names[leader], View, Now);

    public void HandOver(int heir)
    {
        var term = _term;
        _writesFrom = Now + ModelCluster.Timeout;
        _cluster.After(
            ModelCluster.Timeout / 3,
            this,
            () =>
            {
                if (Leads && _term == term)
                {
                    _cluster.Ask(this, heir, other => other.TakeOver(term), _ => { });
                }
            }
        );
    }

    private bool Take(Step step)
    {
        switch (step)
        {
            case Step.Wait wait:
                History.Require(wait.For > TimeSpan.Zero, "the rules wait for no time");
                var timer = ++_timer;
                _cluster.Wake(wait.For, this, () => _timer == timer);
                return false;
            case Step.ForgetLeader:
                _knowsLeader = false;
                break;
            case Step.SendPoll ask:
                Ask(ask.Poll);
                break;
            case Step.Campaign:
                Stand();
                break;
            case Step.Count count
                when _isCandidate && count.Term == _term && count.Votes.Length > _cluster.Names.Length / 2:
                (_isCandidate, Leads, _knowsLeader, _provenAt, _log) = (false, true, true, default, [.. _log, _term]);
                History.Elected(Number, _term);
                Replicate(_term);
                break;
        }

        return true;
    }

    private string TakeOver(long term)
    {
        var refusal = _rules.AcceptTakeOver(term, View, Now);
        if (refusal is null)
        {
            Stand();
        }

        return refusal ?? "";
    }

    private void Stand()
    {
        if (_rules.IsCleared(View, Now) && !IsHung && !Leads)
        {
            (_term, _vote, _disk, _isCandidate, _knowsLeader) = (_term + 1, Number, DiskState.Intact, true, false);
            History.Note($"{_cluster.Names[Number]} stands in term {_term}");
            Ask(_rules.BeginElection(_term, View, Now));
        }
    }

    private void Ask(Poll poll)
    {
        foreach (var voter in poll.Others)
        {
            _cluster.Ask(
                this,
                History.NumberOf(voter),
                other => other.Answer(Number, poll.Request),
                reply =>
                {
                    poll.Add(
                        voter,
                        reply switch
                        {
                            null => Ballot.Unreachable,
                            { IsYes: true } => Ballot.Yes,
                            _ => Ballot.No,
                        }
                    );
                    Learn(poll.Request.Kind == VoteKind.PreVote ? 0 : reply?.Term ?? 0);
                }
            );
        }
    }

    private Reply? Answer(int candidate, VoteRequest request)
    {
        var verdict = _rules.Respond(request, View, Now);
        if (verdict != VoteVerdict.Vote)
        {
            return new Reply(_term, verdict == VoteVerdict.Agree);
        }

        if (IsHung)
        {
            return null;
        }

        Learn(request.Term);
        var isYes =
            request.Term == _term
            && (_vote ?? candidate) == candidate
            && (request.LastTerm, request.LastIndex).CompareTo((_log.LastOrDefault(), _log.Length)) >= 0;
        if (isYes)
        {
            (_vote, _disk) = (candidate, DiskState.Intact);
            _rules.DelayCampaign(Now);
        }

        return new Reply(_term, isYes);
    }

    private void Learn(long term)
    {
        if (term > _term)
        {
            (_term, _vote, Leads, _isCandidate, _knowsLeader) = (term, null, false, false, false);
        }
    }

    /// <summary>
    /// One round of a leader: it commits and confirms its read with a majority, or steps down without one.
    /// </summary>
    private void Replicate(long term)
    {
        if (!Leads || _term != term)
        {
            return;
        }

        if (IsHung)
        {
            _cluster.After(ModelCluster.Timeout / 6, this, () => Replicate(term));
            return;
        }

        VoterView[] others = [.. Others.Select(ViewOf)];
        if (_handOvers.ChooseSuccessor(term, ViewOf(Number) with { Match = _log.Length }, others, Now) is { } successor)
        {
            History.Note($"{_cluster.Names[Number]} hands over to {successor}");
            HandOver(History.NumberOf(successor));
        }

        _log = Now < _writesFrom ? _log : [.. _log, term];
        var (log, begun, before) = (_log, _cluster.Now, History.Committed);
        var (committed, provenAt, agreed, failed, nodes) = (Applied, _provenAt, 1, 0, _cluster.Names.Length);
        foreach (var follower in Others)
        {
            _cluster.Ask(
                this,
                follower,
                other => other.Append(Number, term, log, committed, provenAt),
                reply =>
                {
                    Learn(reply?.Term ?? 0);
                    if (!Leads || _term != term)
                    {
                        return;
                    }

                    if (reply is { IsYes: true })
                    {
                        _acknowledged[follower] = (term, Now, log.Length);
                    }

                    if (reply is { IsYes: true } && ++agreed == (nodes / 2) + 1)
                    {
                        _provenAt = begun;
                        Commit(log.Length);
                        History.Read(Number, before, Applied);
                        _cluster.After(ModelCluster.Timeout / 6, this, () => Replicate(term));
                    }
                    else if (reply is not { IsYes: true } && ++failed == nodes - (nodes / 2))
                    {
                        (Leads, History.HasLostQuorum) = (false, true);
                    }
                }
            );
        }
    }

    private VoterView ViewOf(int voter)
    {
        var last = _acknowledged.GetValueOrDefault(voter);
        var isHealthy = last.Term == _term && Now - last.At <= ModelCluster.Timeout * 2;
        return new(_cluster.Names[voter], _cluster.Priorities[voter], isHealthy, last.Match, voter == _cluster.LowDisk);
    }

    private Reply? Append(int leader, long term, long[] log, long committed, TimeSpan provenAt)
    {
        if (term < _term)
        {
            return new Reply(_term, false);
        }

        if (IsHung)
        {
            return null;
        }

        Learn(term);
        (_lastLeader, _heardAt, _knowsLeader, _isCandidate) = (leader, Now, true, false);
        _log = _log.AsSpan().StartsWith(log) ? _log : log;
        Commit(committed);
        var counts = IsWhole;

        // The leader has had a majority without this node since it began anew.
        if (!IsWhole && provenAt > _startedAt)
        {
            (_disk, _vote) = (DiskState.Intact, leader);
        }

        return new Reply(_term, counts);
    }

    private void Commit(long index)
    {
        for (; Applied < index; Applied++)
        {
            History.Commit(Applied + 1, _log[Applied]);
        }
    }

    private sealed record Reply(long Term, bool IsYes);
}
