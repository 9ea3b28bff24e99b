using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Retention;
using RaftCluster.Node.Rpc;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd;

/// <summary>Proposes a transaction on the node that leads, whichever that is, once.</summary>
/// <param name="api">What the node consists of.</param>
internal sealed class Proposals(Http.Api api)
{
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(20);

    /// <summary>A node that is cut off answers from its own copy after this time.</summary>
    private static readonly TimeSpan _catchUp = TimeSpan.FromSeconds(1);

    /// <summary>The newest revision that this node acknowledged to a writer.</summary>
    private long _acknowledged;

    /// <summary>
    /// Waits until this node has the writes that it acknowledged. A follower answers before it applies, which etcd does not, so etcd's
    /// clients expect their write in the next local read, and not in the next watch.
    /// </summary>
    public async ValueTask CatchUpAsync()
    {
        var acknowledged = Volatile.Read(ref _acknowledged);
        if (api.Store.Applied.Revision >= acknowledged)
        {
            return;
        }

        // A read index brings the commit sooner than the next heartbeat does.
        using var deadline = Deadline.Start(_catchUp, api.Time);
        _ = await api.Gate.ConfirmAsync(deadline.Token);
        _ = Interlocked.CompareExchange(ref _acknowledged, 0, acknowledged);
    }

    /// <summary>
    /// Lets a new cluster begin at revision 1 when somebody asks where it is, as etcd does: to its clients 0 means no revision, and they
    /// would miss what comes first.
    /// </summary>
    public async ValueTask BeginAsync(EtcdCall call)
    {
        if (api.Store.Applied.Revision > 0)
        {
            return;
        }

        using var deadline = Deadline.Start(EtcdLimits.LongestWait, api.Time);
        // Without a leader, or with a member of an earlier version, it stays at 0.
        if (await ProposeAsync(EntryCodec.EncodeTransaction(Compaction.Of(1, raises: true)), call with { Deadline = deadline }) is (not null, _))
        {
            await api.Gate.WaitForRevisionAsync(1, deadline.Token);
        }
    }

    /// <summary>Proposes.</summary>
    /// <param name="transaction">The transaction as <see cref="EntryCodec"/> encodes it.</param>
    /// <param name="call">The request.</param>
    /// <returns>What it did; or why nothing is known of it, or <see cref="LeaderCalls.AskLeader"/> when the leader must see the request itself.</returns>
    public async ValueTask<(Outcome? Outcome, EtcdStatus? Refusal)> ProposeAsync(ReadOnlyMemory<byte> transaction, EtcdCall call)
    {
        var deadline = call.Deadline;
        while (true)
        {
            Proposal proposal;
            if (api.Consensus.Leadership.Role == Role.Leader)
            {
                if (RoomForWrites.Refuse(api, transaction.Span) is not null)
                {
                    return (null, EtcdStatus.NoSpace);
                }

                proposal = await api.Consensus.ProposeAsync(transaction, Durability.Quorum, deadline.Token);
            }
            else if (call.IsForwarded)
            {
                return (null, EtcdStatus.NotLeader);
            }
            else if (await FindLeaderAsync(deadline) is not { } leader)
            {
                return (null, EtcdStatus.NoLeader);
            }
            else if (leader.Id == api.Options.Node)
            {
                await PauseAsync(leader, deadline);
                continue;
            }
            else if (await api.Consensus.ProposeToAsync(leader, [transaction], deadline.LeftForLeader, deadline.Token) is { } answers)
            {
                proposal = answers[0];
            }
            else
            {
                return (null, LeaderCalls.AskLeader);
            }

            switch (proposal)
            {
                case Proposal.Done done:
                    Acknowledge(done.Outcome.Revision);
                    return RefusalOf(done.Outcome) is { } refusal ? (null, refusal) : (done.Outcome, null);
                case Proposal.NotLeader when !deadline.IsOver:
                    // Nothing was done: whoever leads next gets it.
                    await PauseAsync(api.Consensus.Leadership.Leader, deadline);
                    break;
                case Proposal.NotLeader:
                    return (null, EtcdStatus.LeaderChanged);
                case Proposal.Overloaded:
                    return (null, EtcdStatus.TooManyRequests);
                case Proposal.TooNew:
                    return (null, EtcdStatus.NotCapable);
                default:
                    return (null, EtcdStatus.TimedOut);
            }
        }
    }

    private void Acknowledge(long revision)
    {
        for (var known = Volatile.Read(ref _acknowledged); known < revision;)
        {
            known = Interlocked.CompareExchange(ref _acknowledged, revision, known);
        }
    }

    private async ValueTask<Member?> FindLeaderAsync(Deadline deadline)
    {
        try
        {
            return await api.Consensus.WaitForLeaderAsync(deadline.Token);
        }
        catch (OperationCanceledException)
        {
            return null;
        }
    }

    private async ValueTask PauseAsync(Member? known, Deadline deadline)
    {
        try
        {
            await api.Consensus.WaitForChangeAsync(known, _pause, deadline.Token);
        }
        catch (OperationCanceledException)
        {
            // The next look finds that the time is over.
        }
    }

    private static EtcdStatus? RefusalOf(Outcome outcome) => outcome switch
    {
        Outcome.Failed { Kind: FailureKind.LeaseAbsent } => EtcdStatus.LeaseNotFound,
        Outcome.Failed { Kind: FailureKind.LeaseExists } => EtcdStatus.LeaseExists,
        Outcome.Failed { Kind: FailureKind.RowAbsent } => EtcdStatus.KeyNotFound,
        Outcome.Failed { Kind: FailureKind.ResultTooLarge } => EtcdStatus.RequestTooLarge,
        Outcome.Failed { Kind: FailureKind.QuotaExceeded } => EtcdStatus.NoSpace,
        Outcome.Failed failed => new EtcdStatus(StatusCode.FailedPrecondition, $"raftcluster: {failed.Detail}"),
        Outcome.Fenced fenced => new EtcdStatus(
            StatusCode.FailedPrecondition, $"raftcluster: the lock '{fenced.Lock}' guards these keys, and this client does not hold it"),
        _ => null,
    };
}
