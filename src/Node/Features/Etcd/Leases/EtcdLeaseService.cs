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
/// etcd's <c>Lease</c> service. Only the leader knows how much time a lease has left, so TTL queries go to it.
/// <see cref="LeaseRenewals"/> serves the renewals.
/// </summary>
internal sealed class EtcdLeaseService(
    NodeSession session,
    IStateMachine store,
    WriteMemoryLimits writeMemory,
    EtcdHeaders headers,
    EtcdProposals proposals,
    EtcdReads reads
)
{
    public static readonly LeaderMethod Grant = new("Lease/LeaseGrant", LeaseGrantResponse.Parser);

    public static readonly LeaderMethod Revoke = new("Lease/LeaseRevoke", LeaseRevokeResponse.Parser);

    private static readonly LeaderMethod _timeToLive = new(
        "Lease/LeaseTimeToLive",
        LeaseTimeToLiveResponse.Parser,
        IsRepeatable: true
    );

    public async ValueTask<Reply> GrantAsync(EtcdCall call, LeaseGrantRequest request)
    {
        if (request.ID < 0)
        {
            return new EtcdStatus(
                StatusCode.InvalidArgument,
                "raftcluster: a lease ID must be positive, or 0 to have the server choose one"
            );
        }

        if (request.TTL > EtcdLimits.MaxLease)
        {
            return EtcdStatus.TooLongLease;
        }

        // Every lease takes memory, so their number is limited.
        if (writeMemory.RejectLease(call) is { } full)
        {
            return EtcdRejections.Of(full);
        }

        var ttlSeconds = Math.Max(request.TTL, EtcdLimits.MinLease);
        var grant = new Operation.GrantLease(TtlMs: ttlSeconds * 1000, Owner: null)
        {
            Id = request.ID > 0 ? request.ID : NewId(),

            // IsLarge lets the lease have more rows than a lease of the HTTP API. On records its creator, for later
            // access checks.
            IsLarge = true,
            On = LeaseScopes.DescribeCreator(call),
        };
        var (outcome, rejection) = await proposals.ProposeAsync(
            EntryCodec.EncodeTransaction(Transaction.Of(grant)),
            call
        );
        return outcome is Outcome.Transacted { Results: [OperationResult.LeaseGranted granted] }
            ? Reply.Of(
                new LeaseGrantResponse
                {
                    Header = headers.At(outcome.Revision),
                    ID = granted.Id,
                    TTL = ttlSeconds,
                }
            )
            : rejection!;
    }

    /// <summary>Ends a lease, and removes its rows.</summary>
    public async ValueTask<Reply> RevokeAsync(EtcdCall call, LeaseRevokeRequest request)
    {
        if (await CheckAccessAsync(call, LeaseUse.End, request.ID) is { } denied)
        {
            return denied;
        }

        if (call.Node.Sites.CheckLease(request.ID, isRenewal: false) is { } standby)
        {
            return EtcdStatus.Standby(standby.Detail);
        }

        // Term 0 marks a revocation, which applies in any term. Only an expiry names the term in which it was noticed.
        var end = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.EndLeases([request.ID], Term: 0)));

        // A lease with many rows must not share its log entry with other large removals, which the leader arranges.
        var isLarge = writeMemory.IsLarge(store, end);
        var (outcome, rejection) = await proposals.ProposeAsync(end, call, removesMany: isLarge);

        if (outcome is not Outcome.Transacted { Results: [OperationResult.LeasesEnded ended] })
        {
            return rejection!;
        }

        if (ended.Leases == 0)
        {
            return EtcdStatus.LeaseNotFound;
        }

        return Reply.Of(new LeaseRevokeResponse { Header = headers.At(outcome.Revision) });
    }

    /// <summary>Lists all leases, in the order in which they were made.</summary>
    public async ValueTask<Reply> ListAsync(EtcdCall call, LeaseLeasesRequest request)
    {
        // ConfirmAsync waits until this node has all acknowledged writes, so that the list is linearizable.
        var rejection = call.CheckRight(Right.Read) ?? EtcdRejections.OfAny(ReadAdmission.CheckExpiry(call.Node));
        if ((rejection ?? await reads.ConfirmAsync(call)) is { } error)
        {
            return error;
        }

        using var view = call.ReadRows();
        var response = new LeaseLeasesResponse { Header = headers.At(view.Position.Revision) };

        // There may be very many leases, so the scan yields its thread after each time slice.
        var pace = call.BeginRead();
        var found = new List<(long Created, long Id)>();
        foreach (var lease in LeaseRecord.Range(view, KeyRange.All))
        {
            found.Add((lease.Created, LeaseRecord.IdOf(lease.Key.Span)));
            if (pace.ShouldYield)
            {
                await pace.YieldAsync(call.Aborted);
            }
        }

        response.Leases.AddRange(found.Order().Select(static lease => new LeaseStatus { ID = lease.Id }));
        await pace.EndAsync();
        // Charge returns a rejection if the response does not fit into the memory budget.
        return call.Budget.Charge(response.CalculateSize()) ?? Reply.Of(response);
    }

    /// <summary>Returns a lease's remaining TTL, and its keys if they are requested.</summary>
    public async ValueTask<Reply> TimeToLiveAsync(EtcdCall call, LeaseTimeToLiveRequest request)
    {
        // As in etcd, only the keys need an access check.
        if (request.Keys && await CheckAccessAsync(call, LeaseUse.Read, request.ID) is { } denied)
        {
            return denied;
        }

        // This queries the leader, and leaves the lease's time or the rejection in call.Result.
        await session.ReportLeaseTimeAsync(call.ForwardAs(_timeToLive, request), request.ID);

        // A TTL of -1 tells the client that the lease does not exist.
        var response = new LeaseTimeToLiveResponse
        {
            Header = Header(),
            ID = request.ID,
            TTL = -1,
        };
        if (call.Result is not Result.LeaseTime leaseTime)
        {
            return IsAbsent(call.Result) ? Reply.Of(response) : EtcdRejections.Of(call, call.Result);
        }

        response.TTL = (long)leaseTime.Remaining.TotalSeconds;
        response.GrantedTTL = Seconds(leaseTime.Ttl);
        var keysError = request.Keys ? AddKeys(call, response) : null;
        return keysError ?? Reply.Of(response);
    }

    /// <summary>
    /// Generates a random lease id. A counter could repeat ids after a restore, which etcd's clients do not notice: a
    /// client would then renew somebody else's lease. The ids are above every revision, from which other leases get
    /// their ids, and below 2^53, because the HTTP API returns them as JSON numbers.
    /// </summary>
    private static long NewId() => Random.Shared.NextInt64(1L << 52, 1L << 53);

    private static bool IsAbsent(Result? result) => result is Result.Rejected { Problem.Code: ProblemCode.LeaseAbsent };

    /// <summary>Adds the lease's keys in kv that the caller may see.</summary>
    /// <returns>The rejection if they exceed the memory budget; otherwise null.</returns>
    private static EtcdStatus? AddKeys(EtcdCall call, LeaseTimeToLiveResponse response)
    {
        using var view = call.ReadRows();
        foreach (
            var row in view.RowsOfLease(response.ID)
                .Where(row => row.Table == TableNames.KeyValue && RequestAccess.MayListLeaseRow(call, row))
        )
        {
            if (call.Budget.Charge(ResponseMeter.RowCost + row.Key.Length) is { } rejection)
            {
                return rejection;
            }

            response.Keys.Add(UnsafeByteOperations.UnsafeWrap(row.Key));
        }

        return null;
    }

    private ResponseHeader Header() => headers.At(store.Applied.Revision);

    /// <summary>A TTL in etcd's unit, rounded up.</summary>
    public static long Seconds(TimeSpan ttl) => (long)Math.Ceiling(ttl.TotalSeconds);

    /// <summary>
    /// Why the caller may not use a lease; null if it may. A caller that is limited to some rows must not keep alive or
    /// remove other rows through their lease.
    /// </summary>
    private async ValueTask<EtcdStatus?> CheckAccessAsync(EtcdCall call, LeaseUse use, long id)
    {
        // Only a caller with limits needs the rows of the lease checked. A lagging node may not have them yet, so it
        // catches up first.
        var error = call.Caller is { HasScopesOrRoles: true } ? await reads.ConfirmAsync(call) : null;
        return error
            ?? EtcdRejections.OfAny(
                use == LeaseUse.End ? RequestAccess.CheckLeaseEnd(call, id) : RequestAccess.CheckLeaseUse(call, use, id)
            );
    }
}
