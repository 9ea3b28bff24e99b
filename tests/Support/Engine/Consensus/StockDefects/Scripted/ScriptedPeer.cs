using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Tests.Consensus.StockDefects.Scripted;

/// <summary>Another node, as a test wants it: it votes for whoever asks, and takes entries as told.</summary>
internal sealed class ScriptedPeer : IPeerLink
{
    private readonly Lock _gate = new();
    private readonly List<LogEntry> _entries = [];
    private readonly List<long> _orders = [];

    public int StateVersion => RaftCluster.StateMachine.EntryCodec.Format;

    public ProcessStamp? Process { get; init; }

    /// <summary>Answers a request for entries; <see cref="Take"/> unless a test says otherwise.</summary>
    public Func<AppendRequest, Task<AppendReply>>? OnAppend { get; set; }

    /// <summary>
    /// Whether it votes for whoever asks. It refuses every pre-vote, so n1 stands only when a test tells it to.
    /// </summary>
    public bool Votes { get; set; } = true;

    /// <summary>Its distance, as the link reports it. Only a node that has one is streamed to.</summary>
    public TimeSpan RoundTrip { get; set; }

    public Task<MembersReport?> Report { get; init; } = Task.FromResult<MembersReport?>(null);

    public Task<MembersReport?> GetMembersAsync() => Report;

    public TimeSpan RoundTripOf(PeerChannel channel) => RoundTrip;

    /// <summary>A heartbeat that passes the entries is answered at once.</summary>
    public ValueTask<AppendReply> BypassAsync(AppendRequest heartbeat, CancellationToken token) => new(Take(heartbeat));

    /// <summary>How much of the leader's log it has.</summary>
    public long LastIndex
    {
        get
        {
            lock (_gate)
            {
                return _entries.Count;
            }
        }
    }

    /// <summary>The terms whose leaders told it to take over.</summary>
    public IReadOnlyList<long> Orders
    {
        get
        {
            lock (_gate)
            {
                return [.. _orders];
            }
        }
    }

    /// <summary>What it does then.</summary>
    public Func<Task> OnTakeOver { get; set; } = () => Task.CompletedTask;

    /// <summary>Takes entries as a good follower does.</summary>
    public AppendReply Take(AppendRequest request)
    {
        lock (_gate)
        {
            if (
                request.PreviousIndex > _entries.Count
                || (request.PreviousIndex > 0 && _entries[(int)request.PreviousIndex - 1].Term != request.PreviousTerm)
            )
            {
                return Reply(request, HeartbeatResult.Rejected);
            }

            foreach (var entry in request.Entries)
            {
                _entries.RemoveRange((int)entry.Index - 1, _entries.Count - (int)entry.Index + 1);
                _entries.Add(entry);
            }

            return Reply(request, HeartbeatResult.Replicated);
        }
    }

    /// <summary>An answer with what it has.</summary>
    public AppendReply Reply(AppendRequest request, HeartbeatResult result, long? term = null) =>
        new(term ?? request.Term, LastIndex, (byte)result);

    public async ValueTask<AppendReply> AppendAsync(AppendRequest request, CancellationToken token) =>
        OnAppend is { } script ? await script(request).WaitAsync(token) : Take(request);

    /// <summary>Says whether it agrees to a vote or a pre-vote, in place of <see cref="Votes"/>.</summary>
    public Func<VoteRequest, Task<bool>>? OnVote { get; set; }

    public async ValueTask<VoteReply> VoteAsync(VoteRequest request, CancellationToken token)
    {
        var agrees = OnVote is { } script
            ? await script(request).WaitAsync(token)
            : Votes && request.Kind != VoteKind.PreVote;
        return new VoteReply(request.Term, (byte)(agrees ? PreVoteResult.Accepted : PreVoteResult.RejectedByFollower));
    }

    /// <summary>Completes when its connections were made ready.</summary>
    public TaskCompletionSource Prepared { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ValueTask PrepareAsync(CancellationToken token)
    {
        Prepared.TrySetResult();
        return ValueTask.CompletedTask;
    }

    public Exception? ConfirmFailure { get; set; }

    public ValueTask<ReadIndexReply?> ConfirmAsync(CancellationToken token) =>
        ConfirmFailure is null ? default : ValueTask.FromException<ReadIndexReply?>(ConfirmFailure);

    public ValueTask<SnapshotReply> SendSnapshotAsync(
        ReadOnlyMemory<byte> frame,
        TimeSpan limit,
        CancellationToken token
    ) => throw new NotSupportedException("nothing is cut from a scripted leader's log");

    public async ValueTask<string?> TakeOverAsync(long term, CancellationToken token)
    {
        lock (_gate)
        {
            _orders.Add(term);
        }

        await OnTakeOver();
        return null;
    }

    /// <summary>Answers proposals, as a leader; null for a node that knows of none.</summary>
    public Func<IReadOnlyList<ProposalBatch>, Task<Proposal[]?[]>>? OnPropose { get; set; }

    public async ValueTask<Proposal[]?[]> ProposeAsync(IReadOnlyList<ProposalBatch> batches, CancellationToken token) =>
        await OnPropose!(batches).WaitAsync(token);

    public void Dispose() { }
}
