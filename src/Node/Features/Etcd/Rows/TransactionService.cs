using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>
/// etcd's <c>Txn</c> method. A read-only transaction is evaluated on this node, and one that may write is proposed as
/// one log entry. If its reads are too large for the entry, it is proposed again without them, and they are served from
/// history afterwards.
/// </summary>
/// <remarks>
/// For example, a transaction puts one key, and reads a range of 50 MB:
/// <code>
/// 1. WriteAsync      The entry is rejected with a status that has ExceedsEntryLimit. Nothing is applied.
/// 2. ReserveAsync    The read runs once on the current rows, only to reserve the memory for its response.
/// 3. WriteAsync      The put is proposed alone (HistoryReads). The response lists the read as pending.
/// 4. CompleteAsync   The read runs on the history, and fills its part of the response.
/// </code>
/// </remarks>
internal sealed class TransactionService(
    NodeOptions options,
    NodeSession session,
    EtcdHeaders headers,
    EtcdProposals proposals,
    EtcdReads reads
)
{
    public static readonly LeaderMethod Method = new("KV/Txn", TxnResponse.Parser);

    /// <summary>Runs a transaction that a client has sent as such, if the caller's rate limits allow that.</summary>
    public ValueTask<Reply> AdmitAndTransactAsync(EtcdCall call, TxnRequest request)
    {
        // There is no account without a token, or if another node has already charged the request.
        if (call.Account is null)
        {
            return TransactAsync(call, request);
        }

        var hasReads = TransactionPath.All(request).Any(ReturnsRows) || HasCompares(request);
        var writes = TransactionPath.All(request).Any(static operation => operation.RequestRange is null);
        var operations = CountOperations(request);
        var writeBytes = writes ? request.CalculateSize() : 0;
        if (call.AdmitTransaction(operations, writeBytes, hasReads) is { } limited)
        {
            return new(limited);
        }

        return TransactAsync(call, request);
    }

    public async ValueTask<Reply> TransactAsync(EtcdCall call, TxnRequest request)
    {
        if (TransactionCheck.Check(request, options) is { } error)
        {
            return error;
        }

        var writes = false;
        var readsOldRevisions = false;
        var usesLeases = false;
        var acceptsStaleRows = true;
        foreach (var operation in TransactionPath.All(request))
        {
            writes |= operation.RequestRange is null;
            readsOldRevisions |= operation.RequestRange is { Revision: not 0 };
            usesLeases |= operation.RequestPut is { Lease: not 0 };
            // In etcd's API, a serializable read is one that accepts this node's rows as they are.
            acceptsStaleRows &= operation.RequestRange is not { Serializable: false };
        }

        // A caller that is limited to some rows may use only some leases. A lagging node can't tell whose lease it is,
        // so catch up before the access check.
        var syncError = usesLeases && call.Caller is { HasScopesOrRoles: true } ? await reads.ConfirmAsync(call) : null;
        if ((syncError ?? KeyAccess.Check(call, request)) is { } denied)
        {
            return denied;
        }

        if (!writes && !call.IsStep && reads.NeedsLeader(acceptsStaleRows))
        {
            return await EtcdReads.ForwardAsync(call, Method, request);
        }

        if (!writes)
        {
            return await reads.PrepareAsync(call, acceptsStaleRows) ?? await RunReadOnlyAsync(call, request);
        }

        // Reads of old revisions are served from history after the write, so their memory is reserved before it.
        if (readsOldRevisions && await ReserveAsync(call, request, allReads: false) is { } rejection)
        {
            return rejection;
        }

        var reply = await WriteAsync(call, request, historyReads: null);
        return reply.Status.ExceedsEntryLimit ? await WriteLargeAsync(call, request, reply.Status) : reply;
    }

    /// <summary>Runs a transaction whose reads were too large for its log entry.</summary>
    /// <param name="request">The transaction, which has passed the access check.</param>
    /// <param name="rejection">
    /// The state machine's rejection, which is returned if the reads can't be served separately.
    /// </param>
    public async ValueTask<Reply> WriteLargeAsync(EtcdCall call, TxnRequest request, EtcdStatus rejection)
    {
        if (HistoryReads.Of(request) is not { } historyReads)
        {
            return rejection;
        }

        return await ReserveAsync(call, request, allReads: true) ?? await WriteAsync(call, request, historyReads);
    }

    /// <summary>
    /// Reserves memory for the reads that follow the write, by running them once beforehand. After the write it is too
    /// late to reject the request.
    /// </summary>
    /// <param name="allReads">Whether all reads follow the write, and not only those of older revisions.</param>
    public async ValueTask<EtcdStatus?> ReserveAsync(EtcdCall call, TxnRequest request, bool allReads)
    {
        if (await reads.ConfirmAsync(call) is { } syncError)
        {
            return syncError;
        }

        using var rows = call.ReadLiveRows();

        // The pace gives a long read time slices.
        var pace = call.BeginRead();

        // The path is the operations that would run, given how the comparisons evaluate on these rows.
        var path = await TransactionPath.FindAsync(rows, request, pace, call.Aborted);
        var rejection = path.Check(rows);
        foreach (var range in path.Operations.Select(HistoryReads.RangeOf))
        {
            if (rejection is null && range is not null && (allReads || range.Revision > 0))
            {
                rejection = await RangeResponses.ReadAsync(new RangeResponse(), rows, range, call, pace);
            }
        }

        await pace.EndAsync();
        // Keep the reserved memory, and count from zero again, so that the real reads reuse it.
        call.Budget.Restart();
        return rejection;
    }

    /// <summary>Completes the response to a write, by serving its pending reads from history.</summary>
    /// <returns>Whether all of them succeeded.</returns>
    public async ValueTask<bool> CompleteAsync(EtcdCall call, IReadOnlyList<PendingRead> pendingReads)
    {
        if (!await session.WaitForAsync(pendingReads.Max(static read => read.Range.Revision), call.Deadline.Token))
        {
            return false;
        }

        using var rows = call.ReadLiveRows();
        var isComplete = true;
        var pace = call.BeginRead();
        foreach (var (range, fill) in pendingReads)
        {
            var response = new RangeResponse();
            isComplete =
                isComplete
                && RangeResponses.CheckRevision(rows, range.Revision) is null
                && await RangeResponses.ReadAsync(response, rows, range, call, pace) is null;
            fill(response);
        }

        await pace.EndAsync();
        return isComplete;
    }

    /// <summary>
    /// The operations that count against the rate limit. Only one branch runs, so the longest list counts.
    /// </summary>
    private static int CountOperations(TxnRequest request) =>
        Math.Max(request.Compare.Count, Math.Max(request.Success.Sum(CountOf), request.Failure.Sum(CountOf)));

    private static int CountOf(RequestOp operation) => operation.RequestTxn is { } inner ? CountOperations(inner) : 1;

    /// <summary>Whether an operation is a read, or a write that returns the rows that it replaces.</summary>
    private static bool ReturnsRows(RequestOp operation) =>
        operation is { RequestRange: not null } or { RequestPut.PrevKv: true } or { RequestDeleteRange.PrevKv: true };

    private static bool HasCompares(TxnRequest request) =>
        request.Compare.Count > 0
        || request
            .Success.Concat(request.Failure)
            .Any(static operation => operation.RequestTxn is { } inner && HasCompares(inner));

    /// <summary>
    /// Proposes the transaction. With <paramref name="historyReads"/>, the entry has no reads, and they are served from
    /// history afterwards.
    /// </summary>
    private async ValueTask<Reply> WriteAsync(EtcdCall call, TxnRequest request, HistoryReads? historyReads)
    {
        var then = new TransactionPlan(request.Success, withReads: historyReads is null);
        var otherwise = new TransactionPlan(request.Failure, withReads: historyReads is null);
        var planned = new Transaction(
            Requires: [],
            TransactionPlan.Conditions(request),
            then.Operations,
            otherwise.Operations
        );
        if (!TransactionPlan.Fits(planned.If, then, otherwise))
        {
            return EtcdStatus.TooManyOperations;
        }

        // One entry may touch only so many rows, because all other writes wait while it is applied.
        if (await WriteWorkLimits.CheckAsync(call, [planned], call.Deadline) is { } workProblem)
        {
            // ExceedsEntryLimit makes the caller retry without the reads. That helps only if there are any, because the
            // comparisons can't be moved out of the entry. Otherwise return the status without that flag.
            var hasReads = TransactionPath.All(request).Any(static operation => operation.RequestRange is not null);
            var status = EtcdRejections.Of(workProblem);
            return status.ExceedsEntryLimit && !hasReads ? new EtcdStatus(status.Code, status.Text) : status;
        }

        // This node may lag, and so underestimate the work on ranges. With removesMany the leader checks it again.
        var removesMany = TransactionWork.ScansRanges(planned);
        var transaction = EntryCodec.EncodeTransaction(planned);
        var (outcome, rejection) = await proposals.ProposeAsync(transaction, call, removesMany);
        if (outcome is not Outcome.Transacted transacted)
        {
            // A put has failed. If several things are wrong, report the one that etcd would find first.
            var hasPutFailed = rejection == EtcdStatus.KeyNotFound || rejection == EtcdStatus.LeaseNotFound;
            return (hasPutFailed ? await FindErrorAsync(call, request) : null) ?? rejection!;
        }

        var builder = new TransactionResponseBuilder(transacted, historyReads);
        var response = new TxnResponse { Header = headers.At(transacted.Revision), Succeeded = transacted.Succeeded };
        response.Responses.AddRange(builder.Build(transacted.Succeeded ? then : otherwise, transacted.Results));
        return builder.PendingReads is null || await CompleteAsync(call, builder.PendingReads)
            ? Reply.Of(response)
            : EtcdStatus.ResponseLost;
    }

    /// <summary>
    /// Validates the transaction against the current rows in etcd's order; null if it finds no error.
    /// </summary>
    private static async ValueTask<EtcdStatus?> FindErrorAsync(EtcdCall call, TxnRequest request)
    {
        using var rows = call.ReadLiveRows();
        var pace = call.BeginRead();
        var error = (await TransactionPath.FindAsync(rows, request, pace, call.Aborted)).Check(rows);
        await pace.EndAsync();
        return error;
    }

    private async ValueTask<Reply> RunReadOnlyAsync(EtcdCall call, TxnRequest request)
    {
        if (RangeService.CheckReadCapacity(call) is { } full)
        {
            return full;
        }

        using var rows = call.ReadLiveRows();
        var pace = call.BeginRead();
        await pace.YieldAsync(call.Aborted);
        var path = await TransactionPath.FindAsync(rows, request, pace, call.Aborted);
        var response = new TxnResponse { Header = headers.At(rows.Position.Revision) };
        var rejection = path.Check(rows) ?? await ReadAsync(response, rows, request, path, call, pace);
        await pace.EndAsync();
        return rejection ?? Reply.Of(response);
    }

    /// <summary>Fills in the response of a read-only transaction, recursively. Returns the error or null.</summary>
    private static async ValueTask<EtcdStatus?> ReadAsync(
        TxnResponse target,
        IRowReader rows,
        TxnRequest request,
        TransactionPath path,
        EtcdCall call,
        Pace pace
    )
    {
        target.Succeeded = path.HasSucceeded(request);
        foreach (var operation in target.Succeeded ? request.Success : request.Failure)
        {
            var response = new ResponseOp();
            var header = new ResponseHeader();
            EtcdStatus? rejection;
            if (operation.RequestTxn is { } inner)
            {
                response.ResponseTxn = new TxnResponse { Header = header };
                rejection = await ReadAsync(response.ResponseTxn, rows, inner, path, call, pace);
            }
            else
            {
                header.Revision = rows.Position.Revision;
                response.ResponseRange = new RangeResponse { Header = header };
                rejection = await RangeResponses.ReadAsync(
                    response.ResponseRange,
                    rows,
                    operation.RequestRange,
                    call,
                    pace
                );
            }

            if (rejection is not null)
            {
                return rejection;
            }

            target.Responses.Add(response);
        }

        return null;
    }
}
