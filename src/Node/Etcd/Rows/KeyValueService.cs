using RaftCluster.Node.Api;
using RaftCluster.Node.Consistency;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Wire;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Etcd.Rows;

/// <summary>etcd's service <c>KV</c>: its keys are the rows of the table <c>kv</c>.</summary>
/// <param name="api">What the node consists of.</param>
/// <param name="headers">Makes the answers' headers.</param>
/// <param name="proposals">Proposes what changes something.</param>
internal sealed class KeyValueService(NodeServices api, EtcdHeaders headers, EtcdProposals proposals)
{
    /// <summary>The method that does several things together.</summary>
    public const string Transact = "/etcdserverpb.KV/Txn";

    /// <summary>Reads a key or a range.</summary>
    public async ValueTask<Reply> RangeAsync(EtcdCall call, RangeRequest request)
    {
        if ((RangeAnswer.Check(request) ?? call.Refuse(Right.Read, KeyRanges.Of(request.Key, request.RangeEnd))) is { } fault)
        {
            return fault;
        }

        if (await PrepareReadAsync(call, request.Serializable) is { } wait)
        {
            return wait;
        }

        using var rows = api.Store.Read();
        if (RangeAnswer.CheckRevision(rows, request.Revision) is { } missing)
        {
            return missing;
        }

        var pace = new Pace(api.LongReads);
        var answer = await RangeAnswer.ReadAsync(rows, request, pace, call.Aborted);
        answer.Header = headers.At(rows.Position.Revision);
        await pace.EndAsync();
        return Reply.Of(answer);
    }

    /// <summary>Writes a key.</summary>
    public async ValueTask<Reply> PutAsync(EtcdCall call, PutRequest request)
    {
        if ((TransactionCheck.Check(request) ?? await ConfirmLeasesAsync(call, [request]) ?? RefusePut(call, request)) is { } fault)
        {
            return fault;
        }

        if (request is { Lease: 0, PrevKv: false, IgnoreValue: false, IgnoreLease: false })
        {
            var put = EntryCodec.EncodePut(TableNames.KeyValue, request.Key.Span, new(request.Value.Memory), contentType: null, Precondition.None);
            var (written, refused) = await proposals.ProposeAsync(put, call);
            return written is null ? Explain(refused!, request.Key.Length) : Reply.Of(new PutResponse { Header = headers.At(written.Revision) });
        }

        var (outcome, refusal) = await ProposeAsync(call, [], new RequestOp { RequestPut = request });
        if (refusal == EtcdStatus.KeyNotFound && request.Lease != 0)
        {
            // Of the two, etcd looks for the lease first.
            using var rows = api.Store.Read();
            return TransactionPath.HasLease(rows, request.Lease) ? refusal : EtcdStatus.LeaseNotFound;
        }

        return outcome is null ? Explain(refusal!, request.Key.Length) : Reply.Of(TransactionAnswer.Show(request, outcome.Results.AsSpan(), headers.At(outcome.Revision)));
    }

    /// <summary>Removes a key or a range.</summary>
    public async ValueTask<Reply> DeleteRangeAsync(EtcdCall call, DeleteRangeRequest request)
    {
        if ((TransactionCheck.Check(request) ?? call.Refuse(Right.Write, KeyRanges.Of(request.Key, request.RangeEnd))) is { } fault)
        {
            return fault;
        }

        if (!request.PrevKv && !request.RangeEnd.IsEmpty)
        {
            var keys = KeyRanges.Of(request.Key, request.RangeEnd);
            if (RangeRemoval.Measure(api.Store, TableNames.KeyValue, keys) is { } known)
            {
                var (cleared, wrong) = await proposals.ProposeAsync(
                    EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), TableNames.KeyValue, keys, known)), call);
                if (cleared is Outcome.Transacted { Results: [OperationResult.RangeDeleted all] } done)
                {
                    return Reply.Of(new DeleteRangeResponse { Header = headers.At(done.Revision), Deleted = all.Count });
                }

                if (wrong != EtcdStatus.NotCapable)
                {
                    return wrong!;
                }

                // A member of an older version removes them one by one.
            }

            var (removed, refused) = await proposals.ProposeAsync(
                EntryCodec.EncodeTransaction(new Command.DeleteRange(TableNames.KeyValue, keys.Start, keys.End)), call);
            return removed is Outcome.Deleted deleted
                ? Reply.Of(new DeleteRangeResponse { Header = headers.At(deleted.Revision), Deleted = deleted.Count })
                : refused!;
        }

        var (outcome, refusal) = await ProposeAsync(call, [], new RequestOp { RequestDeleteRange = request });
        return outcome is null ? refusal! : Reply.Of(TransactionAnswer.Show(request, outcome.Results.AsSpan(), headers.At(outcome.Revision)));
    }

    /// <summary>Does several things together.</summary>
    public async ValueTask<Reply> TransactAsync(EtcdCall call, TxnRequest request)
    {
        if ((TransactionCheck.Check(request) ?? await ConfirmLeasesAsync(call, Puts(request)) ?? Refuse(call, request)) is { } fault)
        {
            return fault;
        }

        if (IsReadOnly(request))
        {
            return await PrepareReadAsync(call, IsSerializable(request)) is { } wait
                ? wait
                : await ReadTogetherAsync(call, request);
        }

        if (await CheckRevisionsAsync(call, request) is { } missing)
        {
            return missing;
        }

        var (then, otherwise) = (new TransactionPlan(request.Success), new TransactionPlan(request.Failure));
        var transaction = EntryCodec.EncodeTransaction(new Transaction([], TransactionPlan.Conditions(request), then.Operations, otherwise.Operations));
        var (outcome, refusal) = await proposals.ProposeAsync(transaction, call);
        using var rows = api.Store.Read();
        if (outcome is not Outcome.Transacted transacted)
        {
            // Where several things are wrong, clients of etcd expect to hear of the same one.
            return (refusal == EtcdStatus.KeyNotFound || refusal == EtcdStatus.LeaseNotFound ? TransactionPath.Check(rows, request) : null) ?? refusal!;
        }

        var answers = new TransactionAnswer(rows, transacted);
        var answer = new TxnResponse { Header = headers.At(transacted.Revision), Succeeded = transacted.Succeeded };
        answer.Responses.AddRange(answers.Show(transacted.Succeeded ? then : otherwise, transacted.Results));
        return answers.IsLost ? EtcdStatus.TimedOut : Reply.Of(answer);
    }

    /// <summary>Drops history.</summary>
    public async ValueTask<Reply> CompactAsync(EtcdCall call, CompactionRequest request)
    {
        if ((call.Refuse(Right.Admin) ?? await ConfirmAsync(call)) is { } late)
        {
            return late;
        }

        using (var rows = api.Store.Read())
        {
            if (request.Revision < 0 || (request.Revision <= rows.OldestRevision && rows.OldestRevision > 0))
            {
                return EtcdStatus.Compacted;
            }

            if (request.Revision > rows.Position.Revision)
            {
                return EtcdStatus.FutureRevision;
            }
        }

        var (outcome, refusal) = await proposals.ProposeAsync(
            EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Compact(Math.Max(1, request.Revision)))), call);
        return outcome is null ? refusal! : Reply.Of(new CompactionResponse { Header = headers.At(outcome.Revision) });
    }

    /// <summary>Waits until this node has all that was acknowledged before the request.</summary>
    /// <returns>Why it can't tell; null when it has.</returns>
    public async ValueTask<EtcdStatus?> ConfirmAsync(EtcdCall call)
    {
        if (await WaitForReadIndexAsync(call) != Passage.Open)
        {
            return EtcdStatus.TimedOut;
        }

        await proposals.BeginAsync(call);
        return null;
    }

    private async ValueTask<EtcdStatus?> PrepareReadAsync(EtcdCall call, bool isLocal)
    {
        if (isLocal)
        {
            await proposals.CatchUpAsync();

            // A local read needs no leader, also on a node that has applied nothing.
            if (api.Store.Applied.Revision > 0 || api.Consensus.Leadership.Leader is null)
            {
                return null;
            }
        }

        if (await WaitForReadIndexAsync(call) != Passage.Open)
        {
            return isLocal ? null : EtcdStatus.TimedOut;
        }

        // Other requests go on at revision 0, but programs watch from the revision of a read: it is refused if there can be none.
        return await proposals.BeginAsync(call);
    }

    private ValueTask<Passage> WaitForReadIndexAsync(EtcdCall call) =>
        api.Consensus.Leadership.IsRebuilding ? new(Passage.NotCaughtUp) : api.Gate.ConfirmAsync(call.Deadline.Token);

    /// <summary>What else a put is refused with when members of an earlier version would end at its key.</summary>
    private static EtcdStatus Explain(EtcdStatus refusal, int key) => refusal == EtcdStatus.NotCapable && key > FieldLimits.MaximumKeyLength
        ? EtcdStatus.Unsupported($"raftcluster: a key has at most {FieldLimits.MaximumKeyLength} bytes until all members run this version: 'raftctl status' shows them")
        : refusal;

    private async ValueTask<(Outcome.Transacted? Outcome, EtcdStatus? Refusal)> ProposeAsync(
        EtcdCall call, System.Collections.Immutable.ImmutableArray<Condition> conditions, RequestOp operation)
    {
        var plan = new TransactionPlan([operation]);
        var (outcome, refusal) = await proposals.ProposeAsync(
            EntryCodec.EncodeTransaction(new Transaction([], conditions, plan.Operations, [])), call);
        return ((Outcome.Transacted?)outcome, refusal);
    }

    private async ValueTask<Reply> ReadTogetherAsync(EtcdCall call, TxnRequest request)
    {
        using var rows = api.Store.Read();
        if (TransactionPath.Check(rows, request) is { } missing)
        {
            return missing;
        }

        var pace = new Pace(api.LongReads);
        await pace.GoOnAsync(call.Aborted);
        var answer = Read(rows, request);
        answer.Header = headers.At(rows.Position.Revision);
        await pace.EndAsync();
        return Reply.Of(answer);
    }

    private static TxnResponse Read(IRowReader rows, TxnRequest request)
    {
        var answer = new TxnResponse { Succeeded = request.Compare.All(compare => Compares.Holds(rows, compare)) };
        foreach (var operation in answer.Succeeded ? request.Success : request.Failure)
        {
            var header = new ResponseHeader { Revision = rows.Position.Revision };
            if (operation.RequestCase == RequestOp.RequestOneofCase.RequestTxn)
            {
                var inner = Read(rows, operation.RequestTxn);
                inner.Header = new ResponseHeader();
                answer.Responses.Add(new ResponseOp { ResponseTxn = inner });
            }
            else
            {
                var range = RangeAnswer.Read(rows, operation.RequestRange);
                range.Header = header;
                answer.Responses.Add(new ResponseOp { ResponseRange = range });
            }
        }

        return answer;
    }

    /// <summary>Looks whether ranges at older revisions can be answered, if there are any: they are no matter of the log.</summary>
    private async ValueTask<EtcdStatus?> CheckRevisionsAsync(EtcdCall call, TxnRequest request)
    {
        if (Ranges(request).All(static range => range.Revision == 0))
        {
            return null;
        }

        if (await ConfirmAsync(call) is { } late)
        {
            return late;
        }

        using var rows = api.Store.Read();
        return TransactionPath.Check(rows, request);
    }

    private static bool IsReadOnly(TxnRequest request) => Operations(request).All(static operation => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => true,
        RequestOp.RequestOneofCase.RequestTxn => IsReadOnly(operation.RequestTxn),
        _ => false,
    });

    private static bool IsSerializable(TxnRequest request) => Ranges(request).All(static range => range.Serializable);

    private static IEnumerable<RequestOp> Operations(TxnRequest request) => request.Success.Concat(request.Failure);

    private static IEnumerable<RangeRequest> Ranges(TxnRequest request) => Operations(request).SelectMany(static operation => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange => [operation.RequestRange],
        RequestOp.RequestOneofCase.RequestTxn => Ranges(operation.RequestTxn),
        _ => [],
    });

    private static IEnumerable<PutRequest> Puts(TxnRequest request) => Operations(request).SelectMany(static operation => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestPut => [operation.RequestPut],
        RequestOp.RequestOneofCase.RequestTxn => Puts(operation.RequestTxn),
        _ => [],
    });

    /// <summary>Waits until this node knows whose the leases are that a limited token puts rows on.</summary>
    /// <returns>Why it can't tell; null when it can, or need not.</returns>
    private async ValueTask<EtcdStatus?> ConfirmLeasesAsync(EtcdCall call, IEnumerable<PutRequest> puts) =>
        call.Caller is { IsLimited: true } && puts.Any(static put => put.Lease != 0) ? await ConfirmAsync(call) : null;

    /// <summary>Whether the caller may not write a key, or not put it on a lease that is another's.</summary>
    private EtcdStatus? RefusePut(EtcdCall call, PutRequest put)
    {
        if (call.Refuse(Right.Write, KeyRanges.One(put.Key)) is { } refusal)
        {
            return refusal;
        }

        if (put.Lease == 0 || call.Caller is not { IsLimited: true } caller)
        {
            return null;
        }

        using var rows = api.Store.Read();
        return LeaseScopes.MayUse(caller, rows, put.Lease) ? null : EtcdStatus.PermissionDenied;
    }

    /// <summary>Whether the caller may not do some of it.</summary>
    private EtcdStatus? Refuse(EtcdCall call, TxnRequest request) => call.Caller is null ? null
        : request.Compare.Select(compare => call.Refuse(Right.Read, KeyRanges.Of(compare.Key, compare.RangeEnd)))
            .Concat(Operations(request).Select(operation => operation.RequestCase switch
            {
                RequestOp.RequestOneofCase.RequestRange =>
                    call.Refuse(Right.Read, KeyRanges.Of(operation.RequestRange.Key, operation.RequestRange.RangeEnd)),
                RequestOp.RequestOneofCase.RequestPut => RefusePut(call, operation.RequestPut),
                RequestOp.RequestOneofCase.RequestDeleteRange =>
                    call.Refuse(Right.Write, KeyRanges.Of(operation.RequestDeleteRange.Key, operation.RequestDeleteRange.RangeEnd)),
                _ => Refuse(call, operation.RequestTxn),
            }))
            .FirstOrDefault(static refusal => refusal is not null);
}
