using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Node.Consensus.Elections;

/// <summary>
/// Runs elections by carrying out what <see cref="ElectionRules"/> decide. The rules are pure logic; this class
/// supplies their lock, their timer and the connections to the voters, and decides nothing itself. A <see cref="Poll"/>
/// is one round of requests to the other voters.
/// </summary>
internal sealed partial class Elector(
    ElectionRules rules,
    RaftNode raft,
    IRaftLog log,
    PeerTable peers,
    LeaderContact contact,
    Func<DiskState> disk,
    ConsensusMeasures measures,
    TimeProvider time,
    ILogger logger) : ICandidate, IAsyncDisposable
{
    /// <summary>
    /// A vote is retried, because a leader's own heartbeat round may confirm its leadership just as it is asked to step
    /// down.
    /// </summary>
    private const int MostTries = 5;

    private static readonly TimeSpan _shortestWait = TimeSpan.FromMilliseconds(1);

    private readonly CancellationTokenSource _stopping = new();

    // The lock guards the rules, their polls, and the fields below.
    private readonly Lock _gate = new();
    private ITimer? _timer;
    private Poll? _asked;
    private (long Term, TaskCompletionSource<string[]> Votes)? _election;
    private Task _standing = Task.CompletedTask;
    private Task _steppingDown = Task.CompletedTask;
    private string _lastAnswers = "";

    /// <inheritdoc cref="ElectionRules.IsDrained"/>
    public bool IsDrained
    {
        get => rules.IsDrained;
        set => Tell(() => rules.IsDrained = value);
    }

    /// <summary>
    /// The minimum that a candidate needs for this node's vote, from what other nodes have reported about the history.
    /// </summary>
    public Func<VoteFloor>? Floor { private get; set; }

    /// <inheritdoc cref="ElectionRules.Refusal"/>
    public string? Refusal => Tell(() => rules.Refusal(View));

    /// <summary>The last responses of the other voters, as text for operators.</summary>
    public string LastAnswers => Tell(() => _lastAnswers);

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
                Floor = Floor?.Invoke(),
                Voters = peers.VoterNames,
                LastLeader = contact.Last,
                HeardAt = contact.HeardAt,
            };
        }
    }

    /// <summary>Starts to monitor the leader.</summary>
    public void Start()
    {
        Tell(() => _timer = time.CreateTimer(_ => Look(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan));
        Look();
    }

    /// <summary>
    /// Takes the steps that the rules require, until they say to wait. Called after any change of state.
    /// </summary>
    public void Look()
    {
        // Forgetting a leader calls this method again while the lock is held.
        while (!_gate.IsHeldByCurrentThread && NextPoll() is { } poll)
        {
            Ask(poll);
        }
    }

    /// <summary>Records that an operator wants this node to campaign, or no longer does.</summary>
    public void Call(bool isCalled)
    {
        Tell(() => rules.IsCalled = isCalled);
        Look();
    }

    /// <inheritdoc cref="ElectionRules.LeaderGone"/>
    public void LeaderGone(string leader)
    {
        lock (_gate)
        {
            rules.LeaderGone(leader, View, contact.Now);
        }

        Look();
    }

    /// <inheritdoc cref="IPeerDuties.TakeOverAsync"/>
    public async ValueTask<string?> TakeOverAsync(long term, CancellationToken token)
    {
        if (Tell(() => rules.Order(term, View, contact.Now)) is { } refusal)
        {
            return refusal;
        }

        measures.Elections.Add();
        await raft.TakeOverAsync(term, token).ConfigureAwait(false);
        return null;
    }

    /// <inheritdoc cref="IPeerDuties.VoteAsync"/>
    public async ValueTask<VoteReply> AnswerAsync(string candidate, VoteRequest request, CancellationToken token)
    {
        for (var tries = 1; ; tries++)
        {
            var verdict = Tell(() => rules.Answer(request, View, contact.Now));
            if (verdict != Verdict.Vote)
            {
                return Reply(raft.Term, verdict == Verdict.Agree);
            }

            raft.ForgetHearing();
            var vote = await raft.OnVoteAsync(candidate, request.Term, request.LastIndex, request.LastTerm, token)
                .ConfigureAwait(false);
            if (vote.Value)
            {
                lock (_gate)
                {
                    rules.HoldBack(contact.Now);
                }
            }

            if (vote.Value || raft.Term >= request.Term || tries == MostTries)
            {
                return Reply(vote.Term, vote.Value);
            }
        }
    }

    /// <inheritdoc/>
    public bool IsCleared(long term) => Tell(() => raft.Term == term && rules.IsCleared(View, contact.Now));

    /// <inheritdoc/>
    public Task<string[]> CanvassAsync(long term)
    {
        Poll poll;
        var votes = new TaskCompletionSource<string[]>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            if (_election is { } begun && begun.Term == term)
            {
                return begun.Votes.Task;
            }

            if (_timer is null || _election?.Term > term)
            {
                return Task.FromResult<string[]>([]);
            }

            _election?.Votes.TrySetResult([]);
            _election = (term, votes);
            _asked = poll = rules.BeginElection(term, View, contact.Now);
        }

        Ask(poll);
        Look();
        return votes.Task;
    }

    /// <inheritdoc/>
    public void Outdated(long term)
    {
        lock (_gate)
        {
            // Step down on another thread, because the caller may be a heartbeat round of the leadership that must end.
            if (_timer is not null && _steppingDown.IsCompleted)
            {
                _steppingDown = Begin(() => raft.StepDownAsync(term));
            }
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            _timer?.Dispose();
            _timer = null;
            _election?.Votes.TrySetResult([]);
        }

        await _stopping.CancelAsync().ConfigureAwait(false);
        await Task.WhenAll(_standing, _steppingDown).ConfigureAwait(false);
    }

    private static VoteReply Reply(long term, bool isYes) =>
        new(term, (byte)(isYes ? PreVoteResult.Accepted : PreVoteResult.RejectedByFollower));

    private T Tell<T>(Func<T> call)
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
                        _timer.Change(wait.For + _shortestWait, Timeout.InfiniteTimeSpan);
                        return null;
                    case Step.ForgetLeader:
                        raft.ForgetLeader();
                        break;
                    case Step.Ask { Poll: var poll }:
                        Announce(poll.Kind == PollKind.PreVote, view);
                        return _asked = poll;
                    case Step.Stand { ClearedBy: var poll } when _standing.IsCompleted:
                        Announce(poll.Kind == PollKind.RollCall, view);
                        _standing = Begin(() => raft.StandAsync(poll.Request.Term, _stopping.Token));
                        break;
                    case Step.Count count:
                        _election?.Votes.TrySetResult(count.Votes);
                        break;
                }
            }

            return null;
        }
    }

    private Task Begin(Func<Task> change) =>
        BackgroundTasks.WatchAsync("election", OnFailure.EndNode, Task.Run(() => ChangeAsync(change)));

    private async Task ChangeAsync(Func<Task> change)
    {
        try
        {
            await change().ConfigureAwait(false);
            Look();
        }
        catch (Exception ended) when (ended is OperationCanceledException or LogFailedException)
        {
            // The node stops.
        }
    }

    private void Ask(Poll poll)
    {
        foreach (var voter in poll.Others)
        {
            BackgroundTasks.Forget("vote request", OnFailure.EndNode, AskAsync(poll, voter));
        }
    }

    private async Task AskAsync(Poll poll, string voter)
    {
        var ballot = Ballot.Unreachable;
        try
        {
            // Requests must not pile up for a voter that hangs, so a later poll replaces them.
            if (peers.Find(voter) is { } peer
                && await peer.AskVoterAsync(poll.Request, () => Tell(() => _asked == poll), _stopping.Token)
                    .ConfigureAwait(false) is { } reply)
            {
                ballot = reply.Answer == (byte)PreVoteResult.Accepted ? Ballot.Yes : Ballot.No;
                if (poll.Request.Kind != VoteKind.Before && reply.Term > poll.Request.Term)
                {
                    Outdated(reply.Term);
                }
            }
        }
        catch (OperationCanceledException)
        {
            return; // The node is stopping.
        }

        lock (_gate)
        {
            poll.Add(voter, ballot);
            _lastAnswers = _asked == poll ? poll.Answers : _lastAnswers;
        }

        Look();
    }

    private void Announce(bool isNews, in NodeView view)
    {
        if (!isNews)
        {
            return;
        }

        measures.Elections.Add();
        var silence = (long)(contact.Now - rules.SilentSince(view)).TotalMilliseconds;
        if (rules.LastLeader(view) is { } last)
        {
            Log.Stands(logger, last, rules.IsLeaderGone(view) ? "gone" : "silent", silence);
        }
        else
        {
            Log.StandsFirst(logger, silence);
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
            1251, LogLevel.Information, "stands for election: {Leader} is {State}, last contact {Silence} ms ago")]
        public static partial void Stands(ILogger logger, string leader, string state, long silence);

        [LoggerMessage(
            1253, LogLevel.Information, "stands for election: no leader made contact in the {Silence} ms since the start")]
        public static partial void StandsFirst(ILogger logger, long silence);
    }
}
