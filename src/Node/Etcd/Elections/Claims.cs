using System.Globalization;
using System.Text;
using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Etcd.Leases;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Rows;
using RaftCluster.Node.Etcd.Watches;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd.Elections;

/// <summary>
/// Claims to a name, in the rows of etcd's Go client, so that its locks and elections and these are the same: the key is the name, a
/// slash and the lease in hexadecimal, and the row is on that lease. The oldest row holds the name.
/// </summary>
/// <param name="api">What the node consists of.</param>
/// <param name="transactions">Writes rows.</param>
/// <param name="leases">Makes leases for clients that bring none.</param>
internal sealed class Claims(NodeServices api, TransactionService transactions, LeaseService leases)
{
    /// <summary>The time to live of a lease that is made here, in seconds, as in etcd.</summary>
    private const long OwnLease = 60;

    private static readonly TimeSpan _renewal = TimeSpan.FromSeconds(OwnLease / 3);

    private readonly ClaimQueues _queues = new(api.Session.Read, api.LongReads);

    /// <summary>The keys of all claims to a name.</summary>
    public static WatchCreateRequest KeysOf(ByteString name)
    {
        byte[] prefix = [.. name.Span, (byte)'/'];
        return new WatchCreateRequest { Key = ByteString.CopyFrom(prefix), RangeEnd = ByteString.CopyFrom(KeyRange.Prefix(prefix).End.Span) };
    }

    /// <summary>Claims a name, and waits until all older claims are gone. Whoever gives up leaves no claim behind.</summary>
    /// <param name="call">The request.</param>
    /// <param name="name">The name.</param>
    /// <param name="lease">The client's lease; 0 when it has none.</param>
    /// <param name="value">What the row holds.</param>
    /// <returns>The claim that holds the name now; or why it does not.</returns>
    public async ValueTask<(Claim? Claim, EtcdStatus? Refusal)> HoldAsync(EtcdCall call, ByteString name, long lease, ByteString value)
    {
        call.Aborted.ThrowIfCancellationRequested();
        if (RefuseWait(call, name) is { } denied)
        {
            return (null, denied);
        }

        var own = lease == 0;
        if (own)
        {
            var grant = new LeaseGrantRequest { TTL = OwnLease };
            var reply = await call.StepAsync(
                step => leases.GrantAsync(step.Asking(LeaseService.Grant, grant), grant), outlivesClient: true);
            if (reply.Message is not LeaseGrantResponse granted)
            {
                return (null, reply.Status);
            }

            lease = granted.ID;
        }

        Claim? claim = null;
        var holds = false;
        try
        {
            (claim, var refusal) = await EnterAsync(call, name, lease, value);
            refusal ??= await WaitAsync(call, claim!, own) ?? CheckToken(call, claim!);
            call.Aborted.ThrowIfCancellationRequested();
            holds = refusal is null;
            return (holds ? claim : null, refusal);
        }
        finally
        {
            if (!holds)
            {
                await LeaveAsync(call, claim, own ? lease : 0);
            }
        }
    }

    /// <summary>
    /// Does a transaction, whichever node leads. It goes on when the client leaves: a claim that was written unnoticed
    /// would stay for as long as its lease.
    /// </summary>
    public async ValueTask<(TxnResponse? Answer, EtcdStatus? Refusal)> TransactAsync(EtcdCall call, TxnRequest request)
    {
        var reply = await call.StepAsync(
            step => transactions.TransactAsync(step.Asking(TransactionService.Method, request), request),
            outlivesClient: true);
        return reply.Message is TxnResponse answer ? (answer, null) : (null, reply.Status);
    }

    /// <summary>A transaction for whoever holds a claim still.</summary>
    public static TxnRequest IfHeld(ByteString key, long created, RequestOp then) => new()
    {
        Compare = { new Compare { Key = key, Target = Compare.Types.CompareTarget.Create, Result = Compare.Types.CompareResult.Equal, CreateRevision = created } },
        Success = { then },
    };

    /// <summary>A claim's row with another value.</summary>
    public static RequestOp Put(ByteString key, long lease, ByteString value) =>
        new() { RequestPut = new PutRequest { Key = key, Lease = lease, Value = value } };

    /// <summary>A wait shows whether others have claims, so it needs the right to read all of them.</summary>
    private static EtcdStatus? RefuseWait(EtcdCall call, ByteString name) =>
        call.RefuseRead(KeyRange.Prefix((byte[])[.. name.Span, (byte)'/']));

    /// <summary>The caller's token may have ended, or lost its rights, while it waited.</summary>
    private static EtcdStatus? CheckToken(EtcdCall call, Claim claim)
    {
        if (!call.TryRenew(out var now))
        {
            return EtcdStatus.InvalidToken;
        }

        var key = TouchedKeys.Row(TableNames.KeyValue, claim.Key.Memory, writes: true);
        return EtcdRefusals.OfAny(now?.Require(key));
    }

    private async ValueTask<(Claim? Claim, EtcdStatus? Refusal)> EnterAsync(EtcdCall call, ByteString name, long lease, ByteString value)
    {
        var key = ByteString.CopyFrom([.. name.Span, (byte)'/', .. Encoding.ASCII.GetBytes(lease.ToString("x", CultureInfo.InvariantCulture))]);
        var request = IfHeld(key, 0, Put(key, lease, value));
        request.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = key } });
        var (answer, refusal) = await TransactAsync(call, request);
        if (answer is null)
        {
            return (null, refusal);
        }

        if (answer.Succeeded)
        {
            return (new Claim(key, lease, answer.Header.Revision, answer.Header), null);
        }

        // The lease has its claim already: a client that asks again keeps its place.
        var row = answer.Responses[0].ResponseRange.Kvs[0];
        if (row.Value != value)
        {
            (answer, refusal) = await TransactAsync(call, IfHeld(key, row.CreateRevision, Put(key, lease, value)));
            if (answer is not { Succeeded: true })
            {
                return (null, refusal ?? EtcdStatus.ClaimLost);
            }
        }

        return (new Claim(key, lease, row.CreateRevision, answer.Header), null);
    }

    /// <summary>Waits until no claim is older.</summary>
    private async ValueTask<EtcdStatus?> WaitAsync(EtcdCall call, Claim claim, bool renews)
    {
        var length = claim.Key.Span.LastIndexOf((byte)'/') + 1;
        _ = await api.Session.WaitForAsync(claim.Header.Revision, call.Aborted);
        call.Aborted.ThrowIfCancellationRequested();
        using var place = _queues.Join(ByteString.CopyFrom(claim.Key.Span[..length]), claim.Key, claim.Created);
        while (true)
        {
            var (before, isThere, revision) = await place.LookAsync(call.Aborted);
            if (!isThere)
            {
                return EtcdStatus.ClaimLost;
            }

            if (before is null)
            {
                claim.Header.Revision = revision;
                return null;
            }

            using var gone = new ChangeWaiter(
                api.Feeds,
                new WatchCreateRequest { Key = before, Filters = { WatchCreateRequest.Types.FilterType.Noput } },
                revision + 1);
            var next = gone.NextAsync(call.Aborted).AsTask();
            while (renews && await Task.WhenAny(next, Task.Delay(_renewal, api.Time, call.Aborted)) != next)
            {
                await leases.RenewAsync(call, new LeaseKeepAliveRequest { ID = claim.Lease });
            }

            await next;
            if (api.Feeds.IsStopping)
            {
                return EtcdStatus.Stopped;
            }
        }
    }

    private async ValueTask LeaveAsync(EtcdCall call, Claim? claim, long ownLease)
    {
        if (claim is not null)
        {
            var delete = IfHeld(claim.Key, claim.Created,
                new RequestOp { RequestDeleteRange = new DeleteRangeRequest { Key = claim.Key } });
            await call.StepAsync(
                step => transactions.TransactAsync(step.Asking(TransactionService.Method, delete), delete),
                outlivesClient: true);
        }

        if (ownLease != 0)
        {
            var revoke = new LeaseRevokeRequest { ID = ownLease };
            await call.StepAsync(
                step => leases.RevokeAsync(step.Asking(LeaseService.Revoke, revoke), revoke), outlivesClient: true);
        }
    }
}

/// <summary>A claim to a name.</summary>
/// <param name="Key">Its row.</param>
/// <param name="Lease">The lease that it ends with.</param>
/// <param name="Created">The revision that made it: the order of claims.</param>
/// <param name="Header">The header of the answer.</param>
internal sealed record Claim(ByteString Key, long Lease, long Created, ResponseHeader Header);
