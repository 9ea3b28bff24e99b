using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>
/// The methods <c>Put</c>, <c>DeleteRange</c> and <c>Compact</c> of etcd's <c>KV</c> service. etcd's keys are the rows
/// of the table <c>kv</c>. With <c>PrevKv</c>, a write returns the rows that it replaces. If they are too large
/// for its log entry, the write is proposed again without that read, and they are read from history afterwards.
/// </summary>
/// <param name="transactions">Runs the writes whose previous values are too large for a log entry.</param>
internal sealed class KeyValueService(
    NodeServices api,
    NodeSession session,
    EtcdHeaders headers,
    EtcdProposals proposals,
    EtcdReads reads,
    TransactionService transactions
)
{
    public static readonly LeaderMethod Delete = new("KV/DeleteRange", DeleteRangeResponse.Parser);

    public async ValueTask<Reply> PutAsync(EtcdCall call, PutRequest request)
    {
        // A caller that is limited to some rows may not use every lease. A lagging node can't tell whose lease it is,
        // so it catches up (ConfirmAsync) before the access check.
        var needsCatchUp = request.Lease != 0 && call.Caller is { HasScopesOrRoles: true };
        var error = TransactionCheck.Check(request, api.Options);
        if (error is null && needsCatchUp)
        {
            error = await reads.ConfirmAsync(call);
        }

        error ??= KeyAccess.Check(call, request) ?? AdmitRead(call, request.PrevKv);
        if (error is not null)
        {
            return error;
        }

        // A plain put has a shorter kind of log entry than a transaction.
        if (request is { Lease: 0, PrevKv: false, IgnoreValue: false, IgnoreLease: false })
        {
            var put = EntryCodec.EncodePut(
                TableNames.KeyValue,
                request.Key.Span,
                new(request.Value.Memory),
                contentType: null,
                Precondition.None
            );
            var (written, rejected) = await proposals.ProposeAsync(put, call);
            return written is null ? rejected! : Reply.Of(new PutResponse { Header = headers.At(written.Revision) });
        }

        var operation = new RequestOp { RequestPut = request };
        var transaction = ToTransaction(operation);

        // CheckAsync measures the work of applying the write, by which a write of a long row is throttled. Its result
        // is ignored, because one row never exceeds the limit on that work.
        _ = await WriteWorkLimits.CheckAsync(call, [transaction], call.Deadline);
        var (outcome, rejection) = await proposals.ProposeAsync(EntryCodec.EncodeTransaction(transaction), call);
        if (outcome is Outcome.Transacted done)
        {
            return Reply.Of(
                TransactionResponseBuilder.Build(request, done.Results.AsSpan(), headers.At(done.Revision))
            );
        }

        if (rejection == EtcdStatus.KeyNotFound && request.Lease != 0)
        {
            // If both the key and the lease are missing, etcd reports the lease.
            using var rows = call.ReadRows();
            return TransactionPath.HasLease(rows, request.Lease) ? rejection : EtcdStatus.LeaseNotFound;
        }

        return rejection!.ExceedsEntryLimit ? await WriteLargeAsync(call, operation, rejection) : rejection;
    }

    public async ValueTask<Reply> DeleteRangeAsync(EtcdCall call, DeleteRangeRequest request)
    {
        var error =
            TransactionCheck.Check(request) ?? KeyAccess.Check(call, request) ?? AdmitRead(call, request.PrevKv);
        if (error is not null)
        {
            return error;
        }

        var isRange = !request.RangeEnd.IsEmpty;
        if (isRange && !request.PrevKv)
        {
            return await DeleteRangeWithoutValuesAsync(call, request);
        }

        // This deletes one key, or returns the previous values. The state machine rejects more than 4 MiB of those, so
        // this entry never removes much.
        var operation = new RequestOp { RequestDeleteRange = request };
        var (outcome, rejection) = await proposals.ProposeAsync(
            EntryCodec.EncodeTransaction(ToTransaction(operation)),
            call,
            removesMany: isRange
        );
        if (outcome is Outcome.Transacted done)
        {
            return Reply.Of(
                TransactionResponseBuilder.Build(request, done.Results.AsSpan(), headers.At(done.Revision))
            );
        }

        if (!rejection!.ExceedsEntryLimit)
        {
            return rejection;
        }

        // The previous values are too large for a log entry, so they are read separately.
        return isRange
            ? await DeleteRangeThenReadValuesAsync(call, operation)
            : await WriteLargeAsync(call, operation, rejection);
    }

    /// <summary>Compacts history: drops the old versions of rows below a revision.</summary>
    public async ValueTask<Reply> CompactAsync(EtcdCall call, CompactionRequest request)
    {
        if (await reads.ConfirmAsync(call) is { } error)
        {
            return error;
        }

        // A subscription keeps the history that it has not delivered from being compacted. Save how far each has come,
        // so that it keeps no more than it needs.
        await HistoryCompaction.SavePositionsAsync(api, call.Aborted);
        long oldestToKeep;
        using (var rows = call.ReadRows())
        {
            if (request.Revision < 0 || (request.Revision <= rows.OldestRevision && rows.OldestRevision > 0))
            {
                return EtcdStatus.Compacted;
            }

            if (request.Revision > rows.Position.Revision)
            {
                return EtcdStatus.FutureRevision;
            }

            // Compact only as far as the subscriptions allow, but report a success: Kubernetes compacts every five
            // minutes, and must get one even while a subscription lags.
            oldestToKeep = HistoryCompaction.LimitByHolds(api, rows, request.Revision).Floor;
        }

        // etcd accepts the revision 0, but the operation requires at least 1, which drops nothing.
        var (outcome, rejection) = await proposals.ProposeAsync(
            EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Compact(Math.Max(1, oldestToKeep)))),
            call
        );
        return outcome is null
            ? rejection!
            : Reply.Of(new CompactionResponse { Header = headers.At(outcome.Revision) });
    }

    /// <summary>
    /// A write that returns the previous values also counts against the caller's limits for reads. Returns the
    /// rejection, or null.
    /// </summary>
    private static EtcdStatus? AdmitRead(EtcdCall call, bool returnsRows) =>
        returnsRows ? call.AdmitTransaction(operations: 1, writeBytes: 0, reads: true) : null;

    private static Transaction ToTransaction(RequestOp operation) =>
        new(Requires: [], If: [], Then: new TransactionPlan([operation], withReads: true).Operations, Else: []);

    /// <summary>Removes a range as the HTTP API does.</summary>
    private async ValueTask<Reply> DeleteRangeWithoutValuesAsync(EtcdCall call, DeleteRangeRequest request)
    {
        var keys = KeyRanges.Of(request.Key, request.RangeEnd);
        // A caller's rights to write may cover more keys than its rights to read. This delete returns no rows, so
        // AsWriter checks it against the former alone.
        call.Caller = call.Caller?.AsWriter();
        await WritePath.RunAsync(call, new RangeWrite(TableNames.KeyValue, keys), body: default);
        if (call.Result is Result.RangeDeleted done)
        {
            // Record the revision, so that later reads on this node include the delete.
            session.Acknowledge(done.Revision);
            return Reply.Of(new DeleteRangeResponse { Header = headers.At(done.Revision), Deleted = done.Count });
        }

        return proposals.StatusOf(call, call.Result);
    }

    /// <summary>Removes a range, and then reads its previous values from the history.</summary>
    private async ValueTask<Reply> DeleteRangeThenReadValuesAsync(EtcdCall call, RequestOp operation)
    {
        // Reserve the memory for the values first, because the request can't be rejected after the delete.
        var reply =
            await transactions.ReserveAsync(call, new TxnRequest { Success = { operation } }, allReads: true)
            ?? await DeleteRangeWithoutValuesAsync(call, operation.RequestDeleteRange);
        // There is nothing to read if the delete failed or removed no rows, or the reply has the values already.
        if (reply.Message is not DeleteRangeResponse { Deleted: > 0, PrevKvs.Count: 0 } response)
        {
            return reply;
        }

        // Read the same range at the revision before the delete.
        var range = HistoryReads.RangeOf(operation)!;
        range.Revision = response.Header.Revision - 1;
        var isComplete = await transactions.CompleteAsync(
            call,
            [new PendingRead(range, read => response.PrevKvs.AddRange(read.Kvs))]
        );
        return isComplete ? reply : EtcdStatus.ResponseLost;
    }

    /// <summary>
    /// Runs a write whose previous value is too large for a log entry as a transaction with one operation, and unwraps
    /// that operation's response.
    /// </summary>
    private async ValueTask<Reply> WriteLargeAsync(EtcdCall call, RequestOp operation, EtcdStatus rejection)
    {
        var reply = await transactions.WriteLargeAsync(call, new TxnRequest { Success = { operation } }, rejection);
        if (reply.Message is not TxnResponse { Responses: [var only] } transactionResponse)
        {
            return reply;
        }

        if (only.ResponsePut is { } put)
        {
            put.Header = transactionResponse.Header;
            return Reply.Of(put);
        }

        only.ResponseDeleteRange.Header = transactionResponse.Header;
        return Reply.Of(only.ResponseDeleteRange);
    }
}
