using System.Globalization;
using System.Text;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Leases;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Rows;
using RaftCluster.Node.Features.Etcd.Watches;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Elections;

/// <summary>
/// Implements the waiting behind etcd's locks and elections. A contender claims a name by writing a row on its lease,
/// with the key <c>name/lease</c> (the lease in hexadecimal), and the oldest row holds the name. etcd's Go client
/// writes the same rows, so its locks and elections work together with these.
/// </summary>
/// <param name="leases">Creates leases for clients that supply none.</param>
/// <param name="renewals">Keeps those leases alive.</param>
internal sealed class Claims(
    ChangeHub feeds,
    LongReads longReads,
    NodeSession session,
    TimeProvider time,
    TransactionService transactions,
    EtcdLeaseService leases,
    LeaseRenewals renewals
)
{
    /// <summary>The TTL in seconds of a lease that is created for such a client, as in etcd.</summary>
    private const long ImplicitLeaseTtl = 60;

    private static readonly TimeSpan _renewalInterval = TimeSpan.FromSeconds(ImplicitLeaseTtl / 3);

    private readonly ClaimQueues _queues = new(session.Read, longReads);

    /// <summary>The keys of all claims to a name.</summary>
    public static WatchCreateRequest KeysOf(ByteString name)
    {
        byte[] prefix = [.. name.Span, (byte)'/'];
        return new WatchCreateRequest
        {
            Key = ByteString.CopyFrom(prefix),
            RangeEnd = ByteString.CopyFrom(KeyRange.Prefix(prefix).End.Span),
        };
    }

    /// <summary>
    /// Claims a name, and waits until all older claims are gone. If the wait fails or is cancelled, the claim is
    /// removed.
    /// </summary>
    /// <param name="lease">The client's lease; 0 when it has none.</param>
    /// <returns>The claim, which now holds the name; or the rejection.</returns>
    public async ValueTask<(Claim? Claim, EtcdStatus? Rejection)> AcquireAsync(
        EtcdCall call,
        ByteString name,
        long lease,
        ByteString value
    )
    {
        call.Aborted.ThrowIfCancellationRequested();
        if (CheckWaitAccess(call, name) is { } denied)
        {
            return (null, denied);
        }

        var isImplicitLease = lease == 0;
        if (isImplicitLease)
        {
            // A step is an internal request on the client's behalf. ForwardAs says how it is sent if another node
            // leads.
            var grant = new LeaseGrantRequest { TTL = ImplicitLeaseTtl };
            var reply = await call.StepAsync(
                step => leases.GrantAsync(step.ForwardAs(EtcdLeaseService.Grant, grant), grant),
                outlivesClient: true
            );
            if (reply.Message is not LeaseGrantResponse granted)
            {
                return (null, reply.Status);
            }

            lease = granted.ID;
        }

        Claim? claim = null;
        var isAcquired = false;
        try
        {
            (claim, var rejection) = await WriteClaimAsync(call, name, lease, value);
            rejection ??= await WaitAsync(call, claim!, isImplicitLease) ?? CheckToken(call, claim!);
            call.Aborted.ThrowIfCancellationRequested();
            isAcquired = rejection is null;
            return (isAcquired ? claim : null, rejection);
        }
        finally
        {
            if (!isAcquired)
            {
                await RemoveClaimAsync(call, claim, implicitLease: isImplicitLease ? lease : 0);
            }
        }
    }

    /// <summary>
    /// Checks the release of a claim against its caller's rate limits. Releases are exempt from them. But as in etcd, a
    /// release deletes whatever key it names, so one that names no real claim is admitted as an ordinary write.
    /// </summary>
    /// <returns>The rejection; null if the release may run.</returns>
    public static EtcdStatus? AdmitRelease(EtcdCall call, ByteString key)
    {
        // A caller without an account has no limits. A key that the caller may not delete is not looked up, and its
        // delete is rejected later.
        if (call.Account is not { } account || KeyAccess.Check(call, new DeleteRangeRequest { Key = key }) is not null)
        {
            return null;
        }

        using var rows = call.ReadRows();
        // A real claim is a row on a lease whose key ends with that lease's id.
        var isClaim =
            key.Length is > 0 and <= FieldLimits.MaximumKeyLength
            && rows.Get(TableNames.KeyValue, key.Span, rows.Position.Revision) is { Lease: not 0 } row
            && key.Span.EndsWith(SuffixOf(row.Lease));
        return isClaim ? null : call.StatusOfLimit(account.AdmitWithoutExemption());
    }

    /// <summary>
    /// Runs a transaction, whichever node leads. It continues if the client leaves, because a claim that was written
    /// unnoticed would stay as long as its lease.
    /// </summary>
    public async ValueTask<(TxnResponse? Response, EtcdStatus? Rejection)> TransactAsync(
        EtcdCall call,
        TxnRequest request
    )
    {
        var reply = await call.StepAsync(
            step => transactions.TransactAsync(step.ForwardAs(TransactionService.Method, request), request),
            outlivesClient: true
        );
        return reply.Message is TxnResponse response ? (response, null) : (null, reply.Status);
    }

    /// <summary>Builds a transaction that runs an operation only if the claim still exists.</summary>
    public static TxnRequest IfHeld(ByteString key, long created, RequestOp then) =>
        new()
        {
            Compare =
            {
                new Compare
                {
                    Key = key,
                    Target = Compare.Types.CompareTarget.Create,
                    Result = Compare.Types.CompareResult.Equal,
                    CreateRevision = created,
                },
            },
            Success = { then },
        };

    /// <summary>Builds a put of a claim's row.</summary>
    public static RequestOp Put(ByteString key, long lease, ByteString value) =>
        new()
        {
            RequestPut = new PutRequest
            {
                Key = key,
                Lease = lease,
                Value = value,
            },
        };

    private static byte[] SuffixOf(long lease) =>
        Encoding.ASCII.GetBytes("/" + lease.ToString("x", CultureInfo.InvariantCulture));

    /// <summary>Waiting reveals whether others have claims, so it needs the right to read all of them.</summary>
    private static EtcdStatus? CheckWaitAccess(EtcdCall call, ByteString name) =>
        call.CheckRead(KeyRange.Prefix((byte[])[.. name.Span, (byte)'/']));

    /// <summary>
    /// Checks the caller's token again, because it may have expired or lost its rights during the wait.
    /// </summary>
    private static EtcdStatus? CheckToken(EtcdCall call, Claim claim)
    {
        if (!call.TryFindCurrentCaller(out var currentCaller))
        {
            return EtcdStatus.InvalidToken;
        }

        var key = TouchedKeys.Row(TableNames.KeyValue, claim.Key.Memory, writes: true);
        return EtcdRejections.OfAny(currentCaller?.Require(key));
    }

    private async ValueTask<(Claim? Claim, EtcdStatus? Rejection)> WriteClaimAsync(
        EtcdCall call,
        ByteString name,
        long lease,
        ByteString value
    )
    {
        var key = ByteString.CopyFrom([.. name.Span, .. SuffixOf(lease)]);
        // A creation revision of 0 means that the row does not exist. If it does, read it instead.
        var request = IfHeld(key, created: 0, Put(key, lease, value));
        request.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = key } });
        var (response, rejection) = await TransactAsync(call, request);
        if (response is null)
        {
            return (null, rejection);
        }

        if (response.Succeeded)
        {
            return (new Claim(key, lease, response.Header.Revision, response.Header), null);
        }

        // This lease already has a claim. A client that retries keeps its position.
        var row = response.Responses[0].ResponseRange.Kvs[0];
        if (row.Value != value)
        {
            (response, rejection) = await TransactAsync(call, IfHeld(key, row.CreateRevision, Put(key, lease, value)));
            if (response is not { Succeeded: true })
            {
                return (null, rejection ?? EtcdStatus.ClaimLost);
            }
        }

        return (new Claim(key, lease, row.CreateRevision, response.Header), null);
    }

    /// <summary>
    /// Waits until no older claim exists, by watching for the deletion of one predecessor after another. It renews an
    /// implicit lease meanwhile, because the client does not know of it.
    /// </summary>
    /// <returns>Null once the claim holds the name; otherwise why it never will.</returns>
    private async ValueTask<EtcdStatus?> WaitAsync(EtcdCall call, Claim claim, bool renewsLease)
    {
        var prefixLength = claim.Key.Span.LastIndexOf((byte)'/') + 1;
        // The queue is read from this node's rows, so wait until they have the claim.
        _ = await session.WaitForAsync(claim.Header.Revision, call.Aborted);
        call.Aborted.ThrowIfCancellationRequested();
        using var waiter = _queues.Join(ByteString.CopyFrom(claim.Key.Span[..prefixLength]), claim.Key, claim.Created);
        while (true)
        {
            var (predecessor, exists, revision) = await waiter.GetPositionAsync(call.Aborted);
            if (!exists)
            {
                return EtcdStatus.ClaimLost;
            }

            if (predecessor is null)
            {
                claim.Header.Revision = revision;
                return null;
            }

            using var gone = new ChangeWaiter(
                feeds,
                new WatchCreateRequest { Key = predecessor, Filters = { WatchCreateRequest.Types.FilterType.Noput } },
                revision + 1
            );
            var deletion = gone.NextAsync(call.Aborted).AsTask();
            // An implicit lease is renewed each time the interval passes before the predecessor is deleted.
            while (
                renewsLease
                && await Task.WhenAny(deletion, Task.Delay(_renewalInterval, time, call.Aborted)) != deletion
            )
            {
                await renewals.RenewAsync(call, [claim.Lease]);
            }

            await deletion;
            if (feeds.IsStopping)
            {
                return EtcdStatus.Stopped;
            }
        }
    }

    /// <summary>
    /// Undoes a failed acquisition: deletes the claim if it was written, and revokes the implicit lease unless that is
    /// 0.
    /// </summary>
    private async ValueTask RemoveClaimAsync(EtcdCall call, Claim? claim, long implicitLease)
    {
        // The claim of a caller whose token was revoked meanwhile must go too, or it would block the others.
        call.AuthorizedAt = AccessMark.Final;
        if (claim is not null)
        {
            var delete = IfHeld(
                claim.Key,
                claim.Created,
                new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = claim.Key } }
            );
            _ = await TransactAsync(call, delete);
        }

        if (implicitLease != 0)
        {
            var revoke = new LeaseRevokeRequest { ID = implicitLease };
            await call.StepAsync(
                step => leases.RevokeAsync(step.ForwardAs(EtcdLeaseService.Revoke, revoke), revoke),
                outlivesClient: true
            );
        }
    }
}

/// <summary>A contender's row for the name of a lock or an election.</summary>
/// <param name="Created">The revision that created the row, which orders the claims.</param>
internal sealed record Claim(ByteString Key, long Lease, long Created, ResponseHeader Header);
