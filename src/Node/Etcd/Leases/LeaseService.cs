using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Rows;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Leases;
using RaftCluster.Node.Rpc;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Etcd.Leases;

/// <summary>etcd's service <c>Lease</c>. The leader alone knows how long a lease has left.</summary>
/// <param name="api">What the node consists of.</param>
/// <param name="headers">Makes the answers' headers.</param>
/// <param name="proposals">Proposes what changes something.</param>
/// <param name="leader">Has the leader answer.</param>
/// <param name="rows">Tells whether this node's rows are the newest.</param>
internal sealed class LeaseService(NodeServices api, EtcdHeaders headers, EtcdProposals proposals, LeaderCalls leader, KeyValueService rows)
{
    /// <summary>The method that keeps leases alive.</summary>
    public const string KeepAlive = "/etcdserverpb.Lease/LeaseKeepAlive";

    /// <summary>The method that makes a lease.</summary>
    public const string Grant = "/etcdserverpb.Lease/LeaseGrant";

    /// <summary>The method that ends a lease.</summary>
    public const string Revoke = "/etcdserverpb.Lease/LeaseRevoke";

    /// <summary>Makes a lease.</summary>
    public async ValueTask<Reply> GrantAsync(EtcdCall call, LeaseGrantRequest request)
    {
        if (call.Caller?.Require(Right.Write) is not null)
        {
            return EtcdStatus.PermissionDenied;
        }

        if (request.ID < 0)
        {
            return new EtcdStatus(StatusCode.InvalidArgument, "raftcluster: a lease's ID is above 0, or 0 to be given one");
        }

        if (request.TTL > EtcdLimits.LongestLease)
        {
            return EtcdStatus.TooLongLease;
        }

        var ttl = Math.Max(request.TTL, EtcdLimits.ShortestLease);
        var grant = new Operation.GrantLease(ttl * 1000, Owner: null) { Id = request.ID, IsLarge = true, On = LeaseScopes.OfMaker(call.Caller) };
        var (outcome, refusal) = await proposals.ProposeAsync(EntryCodec.EncodeTransaction(Transaction.Of(grant)), call);
        if (refusal == EtcdStatus.NotCapable)
        {
            // Members of an earlier version know leases with ids of their own, for everybody and a few rows.
            if (request.ID > 0)
            {
                return EtcdStatus.Unsupported("raftcluster: a lease's ID can be chosen when all members run this version: 'raftctl status' shows them");
            }

            grant = new Operation.GrantLease(grant.TtlMs, Owner: null);
            (outcome, refusal) = await proposals.ProposeAsync(EntryCodec.EncodeTransaction(Transaction.Of(grant)), call);
        }

        return outcome is Outcome.Transacted { Results: [OperationResult.LeaseGranted granted] }
            ? Reply.Of(new LeaseGrantResponse { Header = headers.At(outcome.Revision), ID = granted.Id, TTL = ttl })
            : refusal!;
    }

    /// <summary>Ends a lease, and removes its rows.</summary>
    public async ValueTask<Reply> RevokeAsync(EtcdCall call, LeaseRevokeRequest request)
    {
        if (await RefuseAsync(call, Right.Write, request.ID) is { } denied)
        {
            return denied;
        }

        var (outcome, refusal) = await proposals.ProposeAsync(
            EntryCodec.EncodeTransaction(Transaction.Of(new Operation.EndLeases([request.ID], Term: 0))), call);
        return outcome is not Outcome.Transacted { Results: [OperationResult.LeasesEnded ended] } ? refusal!
            : ended.Leases == 0 ? EtcdStatus.LeaseNotFound
            : Reply.Of(new LeaseRevokeResponse { Header = headers.At(outcome.Revision) });
    }

    /// <summary>Keeps leases alive, one message after the other, until the client ends the stream.</summary>
    public async ValueTask<EtcdStatus> KeepAliveAsync(EtcdCall call, IEtcdStream stream)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(call.Aborted);
        var (period, leaderless) = (TimeSpan.FromMilliseconds(500), TimeSpan.Zero);

        // A client that needs a leader must learn in time that it has to go to another node, also while it sends nothing.
        await using var clock = call.NeedsLeader ? api.Time.CreateTimer(Look, null, period, period) : null;
        try
        {
            return await RenewEachAsync(call with { Aborted = end.Token }, stream);
        }
        catch (OperationCanceledException) when (end.IsCancellationRequested && !call.Aborted.IsCancellationRequested)
        {
            return EtcdStatus.NoLeader;
        }

        void Look(object? state)
        {
            leaderless = api.Consensus.Leadership.Leader is null ? leaderless + period : TimeSpan.Zero;
            if (leaderless >= EtcdLimits.LongestLeaderless)
            {
                end.Cancel();
            }
        }
    }

    private async ValueTask<EtcdStatus> RenewEachAsync(EtcdCall call, IEtcdStream stream)
    {
        while (true)
        {
            var (request, fault) = await stream.ReadAsync(LeaseKeepAliveRequest.Parser, call.Aborted);
            if (request is null)
            {
                return fault ?? EtcdStatus.Ok;
            }

            var reply = await RenewAsync(call, request);
            if (reply.Message is not { } answer)
            {
                return reply.Status;
            }

            await stream.WriteAsync(answer);
        }
    }

    /// <summary>Keeps one lease alive.</summary>
    public async ValueTask<Reply> RenewAsync(EtcdCall call, LeaseKeepAliveRequest request)
    {
        if (call.Renew() is not { } now)
        {
            return EtcdStatus.InvalidToken;
        }

        using var deadline = Deadline.Start(EtcdLimits.LongestWait, api.Time);
        var one = now with { Deadline = deadline };
        return await RefuseAsync(one, Right.Write, request.ID) is { } denied
            ? denied
            : await leader.AnswerAsync(one, KeepAlive, request, LeaseKeepAliveResponse.Parser, () => KeepHereAsync(one, request.ID));
    }

    /// <summary>Lists all leases, in the order in which they were made.</summary>
    public async ValueTask<Reply> ListAsync(EtcdCall call, LeaseLeasesRequest request)
    {
        if ((call.Refuse(Right.Read) ?? await rows.ConfirmAsync(call)) is { } late)
        {
            return late;
        }

        using var view = api.Store.Read();
        var answer = new LeaseLeasesResponse { Header = headers.At(view.Position.Revision) };
        answer.Leases.AddRange(LeaseRecord.All(view).OrderBy(static lease => lease.Created).Select(static lease => new LeaseStatus { ID = lease.Id }));
        return Reply.Of(answer);
    }

    private async ValueTask<Reply> KeepHereAsync(EtcdCall call, long id) => await api.Leases.KeepAliveAsync(id, call.Deadline.Token) switch
    {
        LeaseAnswer.NotLeader => LeaderCalls.AskLeader,
        LeaseAnswer.Alive alive => Reply.Of(new LeaseKeepAliveResponse { Header = Header(), ID = id, TTL = Seconds(alive.Term) }),
        // A client takes this for the end of the lease.
        _ => Reply.Of(new LeaseKeepAliveResponse { Header = Header(), ID = id, TTL = 0 }),
    };

    /// <summary>Tells what is left of a lease.</summary>
    public async ValueTask<Reply> LookAsync(EtcdCall call, LeaseTimeToLiveRequest request)
    {
        if (await RefuseAsync(call, Right.Read, request.ID) is { } denied)
        {
            return denied;
        }

        switch (await api.Leases.LookAsync(request.ID, call.Deadline.Token))
        {
            case LeaseAnswer.NotLeader:
                return LeaderCalls.AskLeader;
            case LeaseAnswer.Alive alive:
                var answer = new LeaseTimeToLiveResponse
                {
                    Header = Header(),
                    ID = request.ID,
                    TTL = (long)alive.Remaining.TotalSeconds,
                    GrantedTTL = Seconds(alive.Term),
                };
                if (request.Keys)
                {
                    using var view = api.Store.Read();
                    answer.Keys.AddRange(view.RowsOfLease(request.ID)
                        .Where(static row => row.Table == TableNames.KeyValue)
                        .Select(static row => UnsafeByteOperations.UnsafeWrap(row.Key.ToArray())));
                }

                return Reply.Of(answer);
            default:
                return Reply.Of(new LeaseTimeToLiveResponse { Header = Header(), ID = request.ID, TTL = -1 });
        }
    }

    private ResponseHeader Header() => headers.At(api.Store.Applied.Revision);

    private static long Seconds(TimeSpan term) => (long)Math.Ceiling(term.TotalSeconds);

    /// <summary>Why the caller may not touch a lease: with others' rows on it, it would keep or remove what is not its own.</summary>
    private async ValueTask<EtcdStatus?> RefuseAsync(EtcdCall call, Right right, long id)
    {
        if (call.Caller is not { } caller)
        {
            return null;
        }

        if (caller.Require(right) is not null)
        {
            return EtcdStatus.PermissionDenied;
        }

        // Whose it is, a node that is behind can't tell.
        if (caller.IsLimited && await rows.ConfirmAsync(call) is { } late)
        {
            return late;
        }

        using var view = api.Store.Read();
        return LeaseScopes.MayUse(caller, view, id) ? null : EtcdStatus.PermissionDenied;
    }
}
