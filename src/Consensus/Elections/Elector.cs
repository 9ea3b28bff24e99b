using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Runs elections by carrying out what <see cref="ElectionRules"/> decide. The rules are pure logic; this class
/// supplies their lock, their timer and the connections to the voters, and decides nothing itself. A <see cref="Poll"/>
/// is one round of requests to the other voters. A campaign starts with a pre-vote, or right after startup with a roll
/// call: a pre-vote that needs every voter. Winning it clears this node to run the real election.
/// </summary>
/// <param name="raft">The Raft library's node, which stores the term and the vote, and changes the role.</param>
/// <param name="log">The log, whose last entry decides who may win.</param>
/// <param name="contact">Knows the last leader contact. Its <c>Now</c> is the time since the node's start.</param>
/// <param name="disk">Whether this node's data is intact, new or being rebuilt.</param>
internal sealed partial class Elector(
    ElectionRules rules,
    RaftNode raft,
    IRaftLog log,
    PeerTable peers,
    LeaderContact contact,
    Func<DiskState> disk,
    ConsensusMeasures measures,
    TimeProvider time,
    ILogger logger
) : ICandidate, IAsyncDisposable
{
    /// <summary>
    /// How often a vote request is passed to the library. A leader should step down for it, but a heartbeat round may
    /// confirm its leadership at that very moment. The request then has no effect, and is tried again.
    /// </summary>
    private const int MaxTries = 5;

    /// <summary>Added to each wait, so that the timer is never set to fire at once.</summary>
    private static readonly TimeSpan _minWait = TimeSpan.FromMilliseconds(1);

    private readonly CancellationTokenSource _stopping = new();

    // The lock guards the rules, their polls, and the fields below.
    private readonly Lock _gate = new();

    // Null before the start and after the disposal, when no step may be taken.
    private ITimer? _timer;
    private Poll? _currentPoll;

    // The newest election, whose task completes with the voters who elected this node, or with none.
    private (long Term, TaskCompletionSource<string[]> Votes)? _election;

    // The library's running changes of role. At most one of each kind runs at a time.
    private Task _campaigning = Task.CompletedTask;
    private Task _steppingDown = Task.CompletedTask;
    private string _lastResponses = "";

    /// <summary>Whether this node leaves leading to the others, for maintenance.</summary>
    public bool IsDrained
    {
        get => rules.IsDrained;
        set => Locked(() => rules.IsDrained = value);
    }

    /// <summary>
    /// The log and the term that a candidate needs for this node's vote, from what other nodes have reported. This
    /// node's own disk may know less, if it was rolled back.
    /// </summary>
    public Func<VoteFloor>? Floor { private get; set; }

    /// <summary>Whether a voter has committed a change that this node lacks. No pre-vote counts then.</summary>
    public Func<Task<bool>>? HasMissedChange { private get; set; }

    /// <inheritdoc cref="NodeView.LostLogEnd"/>
    public LogMark? LostLogEnd { private get; init; }

    /// <inheritdoc cref="NodeView.ConfigurationIndex"/>
    public required Func<long> ConfigurationIndex { private get; init; }

    /// <summary>Returns a voter's priority; null if priorities do not apply.</summary>
    public Func<string, int>? PriorityOf { private get; init; }

    /// <summary>Why this node does not campaign, even on request; null when it may.</summary>
    public string? ReasonNotToCampaign => Locked(() => rules.ReasonNotToCampaign(View));

    /// <inheritdoc cref="ElectionRules.WantsToLead"/>
    public bool WantsToLead => Locked(() => rules.WantsToLead(View));

    /// <summary>Whether a campaign has begun, even if it has yet to raise the term.</summary>
    public bool IsCampaigning => Locked(() => !_campaigning.IsCompleted);

    /// <summary>The last responses of the other voters, as text for operators.</summary>
    public string LastResponses => Locked(() => _lastResponses);

    /// <summary>The node's current state, as the rules need it.</summary>
    private NodeView View
    {
        get
        {
            var (lastIndex, lastTerm) = LastEntry();
            return new NodeView
            {
                Term = raft.Term,
                LastIndex = lastIndex,
                LastTerm = lastTerm,
                Leads = raft.IsLeading,
                KnowsLeader = raft.Leader is not null,
                Disk = disk(),
                IsWithdrawn = raft.IsWithdrawn,
                IsSavingVote = raft.IsSavingVote,
                LostLogEnd = LostLogEnd,
                Floor = Floor?.Invoke(),
                Voters = peers.VoterNames,
                ConfigurationIndex = ConfigurationIndex(),
                PriorityOf = PriorityOf,
                LastLeader = contact.LastLeader,
                LastContactAt = contact.LastContactAt,
            };
        }
    }

    /// <summary>Whether this node may lead these voters. It can be called before they are adopted.</summary>
    public bool MayLeadAmong(string[] voters) =>
        Locked(() => rules.ReasonNotToLead(View with { Voters = voters }) is null);

    public void Start()
    {
        Locked(() =>
            _timer = time.CreateTimer(_ => Evaluate(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan)
        );
        Evaluate();
    }

    /// <summary>
    /// Takes the steps that the rules require, until they say to wait. Called after any change of state.
    /// </summary>
    public void Evaluate()
    {
        // The step ForgetLeader calls this method again while the lock is held. That inner call must do nothing,
        // because the outer one continues with the next step.
        while (!_gate.IsHeldByCurrentThread && NextPoll() is { } poll)
        {
            SendPoll(poll);
        }
    }

    /// <summary>Records that an operator wants this node to campaign, or no longer does.</summary>
    public void RequestCampaign(bool isRequested)
    {
        Locked(() => rules.IsCampaignRequested = isRequested);
        Evaluate();
    }

    public void BeginStop() => Locked(() => rules.IsStopping = true);

    /// <summary>Records that the leader's process has certainly ended, so there is no timeout to wait for.</summary>
    public void LeaderGone(string leader)
    {
        lock (_gate)
        {
            rules.LeaderGone(leader, View, contact.Now);
        }

        Evaluate();
    }

    /// <summary>Starts an election on the order of the leader of <paramref name="term"/>.</summary>
    /// <returns>The reason to decline; null when this node campaigns.</returns>
    public async ValueTask<string?> TakeOverAsync(long term, CancellationToken token)
    {
        if (Locked(() => rules.AcceptTakeOver(term, View, contact.Now)) is { } rejection)
        {
            return rejection;
        }

        measures.Elections.Add();
        await raft.TakeOverAsync(term, token);
        return null;
    }

    /// <summary>Responds to a candidate's request for a vote or a pre-vote.</summary>
    public async ValueTask<VoteReply> RespondAsync(string candidate, VoteRequest request, CancellationToken token)
    {
        for (var tries = 1; ; tries++)
        {
            var verdict = Locked(() => rules.Respond(candidate, request, View, contact.Now));
            // Agree grants a pre-vote, and Refuse rejects any request. Neither changes stored state, so the library is
            // not involved.
            if (verdict != VoteVerdict.Vote)
            {
                return Reply(raft.Term, verdict == VoteVerdict.Agree);
            }

            // A real vote goes to the library, which stores it. The library would reject it while it remembers a recent
            // leader, but the rules have already judged that. The result's Value says whether it voted.
            raft.ForgetLeaderContact();
            var vote = await raft.OnVoteAsync(candidate, request.Term, request.LastIndex, request.LastTerm, token);
            if (vote.Value)
            {
                // Give the candidate time to win before this node campaigns itself.
                lock (_gate)
                {
                    rules.DelayCampaign(contact.Now);
                }
            }

            // Being in the candidate's term does not show that the library has judged the request (see MaxTries): a
            // leader also learns that term from the candidate's response to a heartbeat.
            if (vote.Value || raft.Term > request.Term || tries == MaxTries)
            {
                return Reply(vote.Term, vote.Value);
            }
        }
    }

    /// <summary>Whether the library may begin an election in the term after this one.</summary>
    public bool IsCleared(long term) => Locked(() => raft.Term == term && rules.IsCleared(View, contact.Now));

    /// <summary>Runs the election of a term, and returns the voters who elected this node; none if it lost.</summary>
    public Task<string[]> CollectVotesAsync(long term)
    {
        raft.OnVotingStarted();
        Poll poll;
        var votes = new TaskCompletionSource<string[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            // Each voter's link calls this method, and all calls for one term share one election.
            if (_election is { } begun && begun.Term == term)
            {
                return begun.Votes.Task;
            }

            // The node is stopping, or a later election has started: no votes.
            if (_timer is null || _election?.Term > term)
            {
                return Task.FromResult<string[]>([]);
            }

            _election?.Votes.TrySetResult([]);
            _election = (term, votes);
            poll = rules.BeginElection(term, View, contact.Now);
            _currentPoll = poll;
        }

        SendPoll(poll);
        Evaluate();
        return votes.Task;
    }

    /// <summary>Steps down, because another node has responded with a later term.</summary>
    public void OnLaterTerm(long term)
    {
        lock (_gate)
        {
            // Step down on another thread, because the caller may be a heartbeat round of the leadership that must end.
            if (_timer is not null && _steppingDown.IsCompleted)
            {
                _steppingDown = StartRoleChange(() => raft.StepDownAsync(term));
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            _timer?.Dispose();
            _timer = null;
            _election?.Votes.TrySetResult([]);
        }

        await _stopping.CancelAsync();
        await Task.WhenAll(_campaigning, _steppingDown);
    }

    private static VoteReply Reply(long term, bool isYes) =>
        new(term, (byte)(isYes ? PreVoteResult.Accepted : PreVoteResult.RejectedByFollower));

    private T Locked<T>(Func<T> call)
    {
        lock (_gate)
        {
            return call();
        }
    }

    /// <summary>Takes steps until the rules wait or need a poll. The caller sends the poll outside the lock.</summary>
    private Poll? NextPoll()
    {
        lock (_gate)
        {
            while (_timer is not null)
            {
                var view = View;
                switch (rules.Next(view, contact.Now))
                {
                    case Step.Wait wait:
                        _timer.Change(wait.For + _minWait, Timeout.InfiniteTimeSpan);
                        return null;
                    case Step.ForgetLeader:
                        // The leader is silent, so requests must no longer be sent to it.
                        raft.ForgetLeader();
                        break;
                    case Step.SendPoll { Poll: var poll }:
                        Announce(isNewCampaign: poll.Kind == PollKind.PreVote, view);
                        _currentPoll = poll;
                        return poll;

                    // The poll was won, so let the library raise the term; it then calls CollectVotesAsync. A pre-vote
                    // was announced when it was sent. A roll call is announced only now, because it is repeated until
                    // all nodes have started.
                    case Step.Campaign { ClearedBy: var poll } when _campaigning.IsCompleted:
                        Announce(isNewCampaign: poll.Kind == PollKind.RollCall, view);
                        _campaigning = StartRoleChange(() => raft.CampaignAsync(poll.Request.Term, _stopping.Token));
                        break;
                    case Step.Count count:
                        // The election has ended, so pass its votes to the library.
                        _election?.Votes.TrySetResult(count.Votes);
                        break;
                }
            }

            return null;
        }
    }

    // Runs a change of this node's role on the thread pool, outside the lock.
    private Task StartRoleChange(Func<Task> change) =>
        BackgroundTasks.WatchAsync("election", OnFailure.EndNode, Task.Run(() => ChangeRoleAsync(change)));

    private async Task ChangeRoleAsync(Func<Task> change)
    {
        try
        {
            await change();
            Evaluate();
        }
        catch (Exception ended) when (ended is OperationCanceledException or LogFailedException)
        {
            // The node stops.
        }
    }

    private void SendPoll(Poll poll)
    {
        foreach (var voter in poll.Others)
        {
            BackgroundTasks.Forget("vote request", OnFailure.EndNode, PollVoterAsync(poll, voter));
            if (poll.Kind == PollKind.Vote)
            {
                BackgroundTasks.Forget("vote request", OnFailure.EndNode, ProbeVoterAsync(poll, voter));
            }
        }
    }

    // Every release responds to a read index query without its disk, and on another connection than that of the votes.
    private async Task ProbeVoterAsync(Poll poll, string voter)
    {
        while (!_stopping.IsCancellationRequested)
        {
            try
            {
                await Task.Delay(rules.ProbeInterval, time, _stopping.Token);
                if (!Locked(() => rules.IsOpen(poll)) || peers.Find(voter)?.Link is not { } link)
                {
                    return;
                }

                _ = await link.ConfirmAsync(_stopping.Token);
                lock (_gate)
                {
                    rules.RecordAlive(poll, voter, contact.Now);
                }
            }
            catch (Exception lost) when (lost is PeerUnavailableException or OperationCanceledException)
            {
                // The poll ends by itself if the voter stays silent.
            }
        }
    }

    private async Task PollVoterAsync(Poll poll, string voter)
    {
        try
        {
            do
            {
                var askedAt = contact.Now;
                var ballot = await AskAsync(poll, voter);
                TimeSpan? pause;
                lock (_gate)
                {
                    pause = rules.Record(poll, voter, ballot, took: contact.Now - askedAt);
                    if (_currentPoll == poll)
                    {
                        _lastResponses = poll.Responses;
                    }
                }

                Evaluate();
                if (pause is null)
                {
                    return;
                }

                await Task.Delay(pause.Value, time, _stopping.Token);
            } while (Locked(() => rules.IsOpen(poll)));
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    private async Task<Ballot> AskAsync(Poll poll, string voter)
    {
        // Requests must not pile up for a voter that hangs, so a queued request is dropped if a later poll has
        // replaced its own.
        bool IsStillNeeded() => Locked(() => _currentPoll == poll);

        var response = peers.Find(voter) is { } peer
            ? await peer.RequestVoteAsync(poll.Request, IsStillNeeded, _stopping.Token)
            : null;
        if (response is not { } reply)
        {
            return Ballot.Unreachable;
        }

        // Step down if a voter is in a later term. The response to a pre-vote never changes the term.
        if (poll.Request.Kind != VoteKind.PreVote && reply.Term > poll.Request.Term)
        {
            OnLaterTerm(reply.Term);
        }

        // Real votes use the response codes of pre-votes too.
        var isYes = reply.Response == (byte)PreVoteResult.Accepted;
        if (isYes && poll.Request is { Kind: VoteKind.PreVote, LastIndex: > 0 } && HasMissedChange is { } hasMissed)
        {
            isYes = !await hasMissed().WaitAsync(_stopping.Token);
        }

        return isYes ? Ballot.Yes : Ballot.No;
    }

    // Counts and logs a campaign, once, at its first step.
    private void Announce(bool isNewCampaign, in NodeView view)
    {
        if (!isNewCampaign)
        {
            return;
        }

        measures.Elections.Add();
        var silence = (long)(contact.Now - rules.SilentSince(view)).TotalMilliseconds;
        // The view names only other nodes, so the rules differ from it if this node was the last leader.
        var last = rules.LastLeader(view);
        if (last is not null && last == view.LastLeader)
        {
            Log.Stands(logger, last, rules.IsLeaderGone(view) ? "gone" : "silent", silence);
        }
        else
        {
            Log.StandsWithoutContact(logger, silence, last is null ? "started" : "stopped leading");
        }
    }

    private (long Index, long Term) LastEntry()
    {
        while (true)
        {
            // A leader's request may truncate the log between the two reads.
            var last = log.LastIndex;
            if (log.TermAt(last) is { } term)
            {
                return (last, term);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(
            1251,
            LogLevel.Information,
            "starting an election: {Leader} is {State}, last contact {Silence} ms ago"
        )]
        public static partial void Stands(ILogger logger, string leader, string state, long silence);

        [LoggerMessage(
            1253,
            LogLevel.Information,
            "starting an election: no leader made contact in the {Silence} ms since this node {Change}"
        )]
        public static partial void StandsWithoutContact(ILogger logger, long silence, string change);
    }
}
