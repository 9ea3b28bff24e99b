using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Rpc;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Features.Etcd.Leases;

/// <summary>
/// etcd's <c>Lease</c> service. Only the leader knows how much time a lease has left, so renewals and TTL queries go to
/// it.
/// </summary>
/// <param name="api">The node's services.</param>
/// <param name="headers">Creates response headers.</param>
/// <param name="proposals">Proposes the writes.</param>
/// <param name="reads">Provides views of the rows.</param>
internal sealed class LeaseService(NodeServices api, EtcdHeaders headers, EtcdProposals proposals, EtcdReads reads)
{
    /// <summary>The method for forwarding a grant to the leader.</summary>
    public static readonly LeaderMethod Grant = new("Lease/LeaseGrant", LeaseGrantResponse.Parser);

    /// <summary>The method for forwarding a revocation to the leader.</summary>
    public static readonly LeaderMethod Revoke = new("Lease/LeaseRevoke", LeaseRevokeResponse.Parser);

    private static readonly LeaderMethod _keepAlive = new(
        "Lease/LeaseKeepAlive", LeaseKeepAliveResponse.Parser, IsRepeatable: true);
    private static readonly LeaderMethod _look = new(
        "Lease/LeaseTimeToLive", LeaseTimeToLiveResponse.Parser, IsRepeatable: true);

    /// <summary>Creates a lease.</summary>
    public async ValueTask<Reply> GrantAsync(EtcdCall call, LeaseGrantRequest request)
    {
        if (request.ID < 0)
        {
            return new EtcdStatus(StatusCode.InvalidArgument, "raftcluster: a lease's ID is above 0, or 0 to be given one");
        }

        if (request.TTL > EtcdLimits.LongestLease)
        {
            return EtcdStatus.TooLongLease;
        }

        if (api.MemoryForWrites.RefuseLease(call) is { } full)
        {
            return EtcdRefusals.Of(full);
        }

        var ttl = Math.Max(request.TTL, EtcdLimits.ShortestLease);
        var grant = new Operation.GrantLease(ttl * 1000, Owner: null)
        {
            Id = request.ID > 0 ? request.ID : DrawId(),
            IsLarge = true,
            On = LeaseScopes.OfMaker(call),
        };
        var (outcome, refusal) = await proposals.ProposeAsync(EntryCodec.EncodeTransaction(Transaction.Of(grant)), call);
        if (refusal == EtcdStatus.NotCapable)
        {
            // Members of an earlier version support only leases with an assigned id, no access restrictions and few
            // rows.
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
        if (await RefuseAsync(call, LeaseUse.End, request.ID) is { } denied)
        {
            return denied;
        }

        var end = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.EndLeases([request.ID], Term: 0)));
        var isLarge = api.MemoryForWrites.IsLarge(api.Store, end);
        var (outcome, refusal) = await proposals.ProposeAsync(end, call, removesMany: isLarge);
        if (isLarge && refusal == EtcdStatus.NotCapable)
        {
            // A leader of version 0.1.0 accepts proposals, but no forwarded etcd calls.
            (outcome, refusal) = await proposals.ProposeAsync(end, call);
        }

        if (outcome is not Outcome.Transacted { Results: [OperationResult.LeasesEnded ended] })
{
return refusal!;
}

if (ended.Leases == 0)
{
return EtcdStatus.LeaseNotFound;
}

return Reply.Of(new LeaseRevokeResponse { Header = headers.At(outcome.Revision) });
    }

    /// <summary>Keeps leases alive, one message after the other, until the client ends the stream.</summary>
    public async ValueTask<EtcdStatus> KeepAliveAsync(EtcdCall call, IEtcdStream stream)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(call.Aborted);
        var period = TimeSpan.FromMilliseconds(500);
var leaderless = TimeSpan.Zero;

        // A client that requires a leader must learn in time that it has to switch nodes, even while it sends nothing.
        await using var clock = call.NeedsLeader ? api.Time.CreateTimer(Look, null, period, period) : null;
        try
        {
            return await RenewEachAsync(call, stream, end.Token);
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

    private async ValueTask<EtcdStatus> RenewEachAsync(EtcdCall call, IEtcdStream stream, CancellationToken end)
    {
        while (true)
        {
            var (request, fault) = await stream.ReadAsync(LeaseKeepAliveRequest.Parser, end);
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
    public ValueTask<Reply> RenewAsync(EtcdCall call, LeaseKeepAliveRequest request)
    {
        if (!call.TryRenew(out var now))
        {
            return new(EtcdStatus.InvalidToken);
        }

        call.Caller = now;
        return call.StepAsync(step => KeepAsync(step.Asking(_keepAlive, request), request.ID));
    }

    /// <summary>Lists all leases, in the order in which they were made.</summary>
    public async ValueTask<Reply> ListAsync(EtcdCall call, LeaseLeasesRequest request)
    {
        if ((call.Refuse(Right.Read) ?? await reads.ConfirmAsync(call)) is { } late)
        {
            return late;
        }

        using var view = reads.Read();
        var answer = new LeaseLeasesResponse { Header = headers.At(view.Position.Revision) };
        var pace = call.BeginRead();
        var found = new List<(long Created, long Id)>();
        foreach (var lease in LeaseRecord.All(view))
        {
            found.Add((lease.Created, lease.Id));
            if (pace.IsOver)
            {
                await pace.GoOnAsync(call.Aborted);
            }
        }

        answer.Leases.AddRange(found.Order().Select(static lease => new LeaseStatus { ID = lease.Id }));
        await pace.EndAsync();
        return call.Budget.Spend(answer.CalculateSize()) ?? Reply.Of(answer);
    }

    /// <summary>Returns a lease's remaining TTL, and its keys if they are requested.</summary>
    public async ValueTask<Reply> LookAsync(EtcdCall call, LeaseTimeToLiveRequest request)
    {
        // As in etcd, only the keys need an access check.
        if (request.Keys && await RefuseAsync(call, LeaseUse.Read, request.ID) is { } denied)
        {
            return denied;
        }

        await api.Session.TellLeaseAsync(call.Asking(_look, request), request.ID, renews: false);
        var answer = new LeaseTimeToLiveResponse { Header = Header(), ID = request.ID, TTL = -1 };
        if (call.Result is not Result.LeaseKept kept)
        {
            return IsAbsent(call.Result) ? Reply.Of(answer) : EtcdRefusals.Of(call, call.Result);
        }

        (answer.TTL, answer.GrantedTTL) = ((long)kept.Remaining.TotalSeconds, Seconds(kept.Ttl));
        return (request.Keys ? AddKeys(call, answer) : null) ?? Reply.Of(answer);
    }

    /// <summary>
    /// Generates a random lease id. etcd's clients know no epochs, and renew their ids in whichever cluster is at the
    /// old address, so ids must not repeat. They are above every revision, and below 2^53 because the HTTP API returns
    /// them as JSON numbers.
    /// </summary>
    private static long DrawId() => Random.Shared.NextInt64(1L << 52, 1L << 53);

    private static bool IsAbsent(Result? result) => result is Result.Refused { Problem.Code: ProblemCode.LeaseAbsent };

    private async ValueTask<Reply> KeepAsync(EtcdCall call, long id)
    {
        if (await RefuseAsync(call, LeaseUse.Renew, id) is { } denied)
        {
            return denied;
        }

        await api.Session.TellLeaseAsync(call, id, renews: true);
        if (call.Result is not Result.LeaseKept && !IsAbsent(call.Result))
        {
            return EtcdRefusals.Of(call, call.Result);
        }

        // A TTL of 0 tells the client that the lease has ended.
        var ttl = call.Result is Result.LeaseKept kept ? Seconds(kept.Ttl) : 0;
        return Reply.Of(new LeaseKeepAliveResponse { Header = Header(), ID = id, TTL = ttl });
    }

    private EtcdStatus? AddKeys(EtcdCall call, LeaseTimeToLiveResponse answer)
    {
        using var view = reads.Read();
        foreach (var row in view.RowsOfLease(answer.ID)
            .Where(row => row.Table == TableNames.KeyValue && RequestAccess.ShowsOfLease(call, row)))
        {
            if (call.Budget.Spend(ResponseMeter.RowCost + row.Key.Length) is { } refusal)
            {
                return refusal;
            }

            answer.Keys.Add(UnsafeByteOperations.UnsafeWrap(row.Key));
        }

        return null;
    }

    private ResponseHeader Header() => headers.At(api.Store.Applied.Revision);

    private static long Seconds(TimeSpan term) => (long)Math.Ceiling(term.TotalSeconds);

    /// <summary>
    /// Why the caller may not use a lease; null if it may. If the lease has other callers' rows, it would keep alive or
    /// remove rows that are not its own.
    /// </summary>
    private async ValueTask<EtcdStatus?> RefuseAsync(EtcdCall call, LeaseUse use, long id)
    {
        // A lagging node can't tell whose lease it is, so catch up first.
        var late = call.Caller is { HasLimits: true } ? await reads.ConfirmAsync(call) : null;
        return late ?? EtcdRefusals.OfAny(
            use == LeaseUse.End ? RequestAccess.OfLeaseEnd(call, id) : RequestAccess.OfLeaseUse(call, use, id));
    }
}
