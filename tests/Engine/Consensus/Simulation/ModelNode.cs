using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// One process: the real <see cref="ElectionRules"/>, <see cref="HandOverRules"/> and <see cref="AppendWindow"/> around
/// a small model of the library's vote and rounds, and of the recovery from a lost disk. A leader writes and reads once
/// in each round.
/// </summary>
internal sealed class ModelNode : ISimulatedNode
{
    private readonly ModelCluster _cluster;
    private readonly ElectionRules _rules;
    private readonly HandOverRules _handOvers = new(ModelCluster.HandOverAfter);
    private readonly Dictionary<int, (long Term, TimeSpan At, long Match)> _acknowledged = [];
    private readonly TimeSpan _startedAt;
    private readonly List<Action> _held = [];
    private readonly Queue<PendingRead> _reads = [];
    private Dictionary<int, AppendWindow> _windows = [];
    private long _newestRead;
    private long _firstOwnIndex;
    private bool _isAlarmSet;
    private long _term;
    private int? _vote;
    private long[] _log;
    private DiskState _disk;
    private int? _lastLeader;
    private TimeSpan? _heardAt;
    private PendingRead? _proven;
    private TimeSpan _writesFrom;
    private long _timer;
    private int _appendsInProgress;
    private long _syncedIndex;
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
        Disk = new ModelDisk(cluster, this);
        cluster.After(default, this, () => { });
    }

    public int Number { get; }

    public ModelDisk Disk { get; }

    /// <inheritdoc cref="DiskView.Committing"/>
    public long Committing => Leads && _log.Length > Applied ? Applied + 1 : 0;

    public bool LeadsWithCommit => Leads && Applied >= _firstOwnIndex;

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

    /// <summary>The vote has two copies, and a node's first vote also removes the mark of a new directory.</summary>
    private int SyncsOfAVote => _disk == DiskState.New ? 3 : 2;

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
            LastContactAt = _appendsInProgress > 0 ? Now : _heardAt,
            IsSavingVote = Disk.IsSavingVote,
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

    public void HearLeader() => _heardAt = Now;

    public void FindGone(int leader) => _rules.LeaderGone(_cluster.Names[leader], View, Now);

    public void HandOver(int heir)
    {
        _writesFrom = Now + ModelCluster.Timeout;
        OrderOnceCaughtUp(heir, _term);
    }

    private void OrderOnceCaughtUp(int heir, long term)
    {
        if (!Leads || _term != term || Now >= _writesFrom)
        {
            return;
        }

        if (_windows[heir].Match == _log.Length)
        {
            // The pause lasts until the election has ended.
            _writesFrom = Now + ModelCluster.Timeout;
            _cluster.Ask<string>(this, heir, (other, respond) => respond(other.TakeOver(term)), _ => { });
            return;
        }

        _cluster.After(ModelCluster.Timeout / 12, this, () => OrderOnceCaughtUp(heir, term));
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
                (_isCandidate, Leads, _knowsLeader, _proven, _log) = (false, true, true, null, [.. _log, _term]);
                _firstOwnIndex = _log.Length;
                _windows = Others.ToDictionary(other => other, _ => new AppendWindow(_term, _log.Length, 1 << 20));
                _reads.Clear();
                History.Elected(Number, _term);
                _syncedIndex = 0;
                SyncOwnEntries();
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
        if (!_rules.IsCleared(View, Now) || IsHung || Leads)
        {
            return;
        }

        var term = _term;
        Disk.SaveVote(
            () => _term == term ? SyncsOfAVote : 0,
            () =>
            {
                if (_term == term)
                {
                    (_term, _vote, _disk, _isCandidate, _knowsLeader) = (
                        term + 1,
                        Number,
                        DiskState.Intact,
                        true,
                        false
                    );
                    History.Note($"{_cluster.Names[Number]} stands in term {_term}");
                    var poll = _rules.BeginElection(_term, View, Now);
                    Ask(poll);
                    Array.ForEach(poll.Others, voter => Probe(poll, voter));
                }
            }
        );
    }

    private void Probe(Poll poll, string voter)
    {
        _cluster.After(_rules.ProbeInterval, this, Send);

        void Send()
        {
            if (_rules.IsOpen(poll))
            {
                _cluster.Ask<string>(this, History.NumberOf(voter), (_, respond) => respond(""), OnReply);
            }
        }

        void OnReply(string? reply)
        {
            if (reply is not null)
            {
                _rules.RecordAlive(poll, voter, Now);
            }

            Probe(poll, voter);
        }
    }

    private void Ask(Poll poll) => Array.ForEach(poll.Others, voter => Ask(poll, voter));

    private void Ask(Poll poll, string voter)
    {
        var askedAt = Now;
        _cluster.Ask<Reply>(
            this,
            History.NumberOf(voter),
            (other, respond) => other.Answer(Number, poll.Request, respond),
            reply =>
            {
                var ballot = reply switch
                {
                    null => Ballot.Unreachable,
                    { IsYes: true } => Ballot.Yes,
                    _ => Ballot.No,
                };
                if (_rules.Record(poll, voter, ballot, Now - askedAt) is { } pause)
                {
                    _cluster.After(pause, this, Repeat);
                }

                SaveTerm(poll.Request.Kind == VoteKind.PreVote ? 0 : reply?.Term ?? 0);
            }
        );

        void Repeat()
        {
            if (_rules.IsOpen(poll))
            {
                Ask(poll, voter);
            }
        }
    }

    private void Answer(int candidate, VoteRequest request, Action<Reply?> respond)
    {
        var verdict = _rules.Respond(History.NameOf(candidate), request, View, Now);
        if (verdict != VoteVerdict.Vote)
        {
            respond(new Reply(_term, verdict == VoteVerdict.Agree));
        }
        else if (!IsHung)
        {
            Disk.SaveVote(
                () => request.Term > _term || (request.Term == _term && _vote is null) ? SyncsOfAVote : 0,
                () => respond(Vote(candidate, request))
            );
        }
    }

    private Reply Vote(int candidate, VoteRequest request)
    {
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

    private void SaveTerm(long term) => Disk.SaveVote(() => term > _term ? 2 : 0, () => Learn(term));

    private void SyncOwnEntries()
    {
        var (term, last) = (_term, _log.Length);
        Disk.SyncLog(
            () => 1,
            () =>
            {
                if (Leads && _term == term)
                {
                    _syncedIndex = last;
                    CountReplies();
                }
            }
        );
    }

    private void Learn(long term)
    {
        if (term > _term)
        {
            (_term, _vote, Leads, _isCandidate, _knowsLeader) = (term, null, false, false, false);
        }
    }

    /// <summary>In each round a leader writes, reads and sends heartbeats, or steps down without a majority.</summary>
    private void Replicate(long term)
    {
        if (!Leads || _term != term)
        {
            return;
        }

        var present = _windows.Count(voter => voter.Value.OnHeartbeatDue() || Disk.Excuses(voter.Key));
        if (present < _cluster.Names.Length / 2)
        {
            (Leads, History.HasLostQuorum) = (false, true);
            return;
        }

        VoterView[] others = [.. Others.Select(ViewOf)];
        if (_handOvers.ChooseSuccessor(term, ViewOf(Number) with { Match = _log.Length }, others, Now) is { } successor)
        {
            History.Note($"{_cluster.Names[Number]} hands over to {successor}");
            HandOver(History.NumberOf(successor));
        }

        _cluster.After(ModelCluster.Timeout / 6, this, () => Replicate(term));
        if (Applied >= _firstOwnIndex && !IsHung)
        {
            // Like the proposer, a leader gives slow disks one entry at a time.
            if (Now >= _writesFrom && (Disk.SyncTime == TimeSpan.Zero || Committing == 0))
            {
                _log = [.. _log, term];
                SyncOwnEntries();
            }

            _reads.Enqueue(new PendingRead(++_newestRead, History.BeginRead(), Applied, _cluster.Now, _log.Length));
        }

        foreach (var window in _windows.Values)
        {
            window.Want(_newestRead, Applied);
        }

        SendAll();
    }

    private VoterView ViewOf(int voter)
    {
        var last = _acknowledged.GetValueOrDefault(voter);
        var isHealthy = last.Term == _term && Now - last.At <= ModelCluster.Timeout * 2;
        var reach = Enumerable
            .Range(0, _cluster.Names.Length)
            .Count(other => other != voter && _cluster[other].IsUp && _cluster.Network.Connects(voter, other));
        return new(
            _cluster.Names[voter],
            _cluster.Priorities[voter],
            isHealthy,
            last.Match,
            voter == _cluster.LowDisk,
            reach
        );
    }

    private long ReachedByMajority(Func<AppendWindow, long> valueOf) =>
        _windows.Values.Select(valueOf).ToArray().OrderDescending().ElementAt((_cluster.Names.Length / 2) - 1);

    private void SendAll()
    {
        // A leader is silent while a commit waits for its own disk alone.
        if (
            !Leads
            || IsHung
            || (_syncedIndex < _log.Length && ReachedByMajority(window => window.Match) == _log.Length)
        )
        {
            return;
        }

        foreach (var (follower, window) in _windows)
        {
            var roundTrip = _cluster.Network.Delay(Number, follower) * 2;
            var view = new LeaderView(First: 1, _log.Length, Applied, _newestRead, roundTrip, Now);
            TimeSpan? retryIn;
            while (window.Plan(view, out retryIn) is { } plan)
            {
                // A request has at most 16 entries, and every eighth entry is large.
                var last = Math.Min(plan.Last, plan.Previous + 16);
                var bytes = (int)(((last / 8) - (plan.Previous / 8)) * 2 * AppendWindow.SmallBytes);
                var append = plan with { Last = last, Bytes = bytes };
                History.Require(window.TrySend(append, view), "a plan is outdated at once");
                Send(follower, window, append);
            }

            if (retryIn is { } delay && !_isAlarmSet)
            {
                _isAlarmSet = true;
                _cluster.After(delay, this, OnAlarm);
            }
        }
    }

    private void OnAlarm()
    {
        _isAlarmSet = false;
        SendAll();
    }

    private void Send(int follower, AppendWindow window, Append append)
    {
        var (term, log, proven) = (_term, _log, _proven);
        _cluster.Ask<AppendResponse>(
            this,
            follower,
            (other, respond) =>
                other.Store(term, log, append, () => respond(other.Receive(Number, term, log, append, proven))),
            response =>
            {
                SaveTerm(response?.Reply.Term ?? 0);
                if (!Leads || _term != term)
                {
                    return;
                }

                if (response is null)
                {
                    window.OnFailure(append, isTimeout: true);
                }
                else
                {
                    window.OnReply(append, response.Reply, first: 1);
                    if (window.Match > 0)
                    {
                        _acknowledged[follower] = (term, Now, window.Match);
                    }

                    CountReplies();
                }

                SendAll();
            },
            append.Bytes
        );
    }

    private void CountReplies()
    {
        var stored = Math.Min(_syncedIndex, ReachedByMajority(window => window.Match));
        if (stored > Applied && stored >= _firstOwnIndex && !IsHung)
        {
            History.LeaderCommits(_term, stored);
            Commit(stored);
        }

        while (_reads.TryPeek(out var read) && read.Number <= ReachedByMajority(window => window.ConfirmedRead))
        {
            _proven = _reads.Dequeue();
            History.Read(Number, read.Began, read.Index);
        }
    }

    /// <summary>Waits for the syncs that an append needs. That time counts as contact with a current leader.</summary>
    private void Store(long term, long[] log, Append append, Action receive)
    {
        bool Has(long index) => index == 0 || (index <= _log.Length && _log[index - 1] == log[index - 1]);
        var contacts = term >= _term ? 1 : 0;
        _appendsInProgress += contacts;
        SaveTerm(IsHung ? 0 : term);
        Disk.SyncLog(
            () => term == _term && Has(append.Previous) && !Has(append.Last) ? 1 : 0,
            () =>
            {
                _appendsInProgress -= contacts;
                receive();
            }
        );
    }

    private AppendResponse? Receive(int leader, long term, long[] log, Append append, PendingRead? proven)
    {
        var (previous, last) = ((int)append.Previous, (int)append.Last);
        if (term < _term)
        {
            return new(new AppendReply(_term, _log.Length, (byte)HeartbeatResult.Rejected));
        }

        if (IsHung)
        {
            return null;
        }

        Learn(term);
        (_lastLeader, _heardAt, _knowsLeader, _isCandidate) = (leader, Now, true, false);
        var fits = previous == 0 || (previous <= _log.Length && _log[previous - 1] == log[previous - 1]);
        if (fits)
        {
            _log = _log.AsSpan().StartsWith(log.AsSpan(0, last)) ? _log : log[..last];
            Commit(Math.Min(append.Committed, last));
        }

        var counts = IsWhole;
        if (counts)
        {
            History.Follows(Number, term, fits ? last : 0);
        }
        else if (fits && proven?.At > _startedAt && last >= proven.LastIndex)
        {
            // The leader has had a majority without this node since it began anew, and this is its log of that time.
            (_disk, _vote) = (DiskState.Intact, leader);
        }

        var result = fits ? HeartbeatResult.Replicated : HeartbeatResult.Rejected;
        var stage = counts ? RecoveryStage.Done : RecoveryStage.TermUnknown;
        return new(new AppendReply(_term, _log.Length, (byte)result) { Recovery = stage });
    }

    private void Commit(long index)
    {
        for (; Applied < index; Applied++)
        {
            History.Commit(Applied + 1, _log[Applied]);
        }
    }

    private sealed record Reply(long Term, bool IsYes);

    private sealed record AppendResponse(AppendReply Reply);

    private sealed record PendingRead(long Number, (long, long) Began, long Index, TimeSpan At, long LastIndex);
}
