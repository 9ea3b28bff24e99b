using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>
/// Checks access for etcd's writes and transactions, by passing the keys and leases that they touch to
/// <see cref="RequestAccess"/>. It names the same keys for the lists of slow requests and busy keys.
/// </summary>
internal static class KeyAccess
{
    /// <summary>Why the caller may not put this key; null when it may.</summary>
    public static EtcdStatus? Check(EtcdCall call, PutRequest put) => EtcdRejections.OfAny(FindProblem(call, put));

    /// <summary>Why the caller may not delete these keys; null when it may.</summary>
    public static EtcdStatus? Check(EtcdCall call, DeleteRangeRequest delete) =>
        EtcdRejections.OfAny(FindProblem(call, delete));

    /// <summary>Why the caller may not do some part of a transaction, in any branch; null when it may.</summary>
    public static EtcdStatus? Check(EtcdCall call, TxnRequest request) =>
        call.Caller is null or { Right: Right.Admin } ? null : EtcdRejections.OfAny(FindProblem(call, request));

    /// <summary>Names a request's keys. A transaction has those of its compares and its branch for success.</summary>
    public static void Touch(Http.Call call, IMessage? request)
    {
        switch (request)
        {
            case RangeRequest range:
                call.Touch(range, static each => Keys(each.Key, each.RangeEnd, writes: false));
                break;
            case PutRequest put:
                call.Touch(put, static each => Keys(each.Key, ByteString.Empty, writes: true));
                break;
            case DeleteRangeRequest delete:
                call.Touch(delete, static each => Keys(each.Key, each.RangeEnd, writes: true));
                break;
            case TxnRequest transaction:
                foreach (var part in transaction.Success)
                {
                    Touch(
                        call,
                        part.RequestRange ?? part.RequestPut ?? part.RequestDeleteRange ?? (IMessage)part.RequestTxn
                    );
                }

                foreach (var compare in transaction.Compare)
                {
                    call.Touch(compare, static each => Keys(each.Key, each.RangeEnd, writes: false));
                }

                break;
        }
    }

    private static Problem? FindProblem(EtcdCall call, TxnRequest request)
    {
        var compareProblems = request.Compare.Select(compare => FindReadProblem(call, compare.Key, compare.RangeEnd));
        var operationProblems = request
            .Success.Concat(request.Failure)
            .Select(operation => FindProblem(call, operation));
        return compareProblems.Concat(operationProblems).FirstOrDefault(static problem => problem is not null);
    }

    private static Problem? FindProblem(EtcdCall call, RequestOp operation) =>
        operation switch
        {
            { RequestRange: { } range } => FindReadProblem(call, range.Key, range.RangeEnd),
            { RequestPut: { } put } => FindProblem(call, put),
            { RequestDeleteRange: { } delete } => FindProblem(call, delete),
            // The remaining kind is a nested transaction.
            _ => FindProblem(call, operation.RequestTxn),
        };

    /// <summary>Checks the write and its lease. Returning the previous value needs the right to read as well.</summary>
    private static Problem? FindProblem(EtcdCall call, PutRequest put) =>
        RequestAccess.CheckOverwrite(call, Keys(put.Key, ByteString.Empty, writes: true), put.Lease)
        ?? (put.PrevKv ? FindReadProblem(call, put.Key, ByteString.Empty) : null);

    private static Problem? FindProblem(EtcdCall call, DeleteRangeRequest delete) =>
        RequestAccess.CheckOverwrite(call, Keys(delete.Key, delete.RangeEnd, writes: true), lease: 0)
        ?? (delete.PrevKv ? FindReadProblem(call, delete.Key, delete.RangeEnd) : null);

    private static Problem? FindReadProblem(EtcdCall call, ByteString key, ByteString end) =>
        RequestAccess.CheckKeys(call, Keys(key, end, writes: false));

    /// <summary>In etcd's requests, an empty range end means the single key.</summary>
    private static TouchedKeys Keys(ByteString key, ByteString end, bool writes) =>
        end.IsEmpty
            ? TouchedKeys.Row(TableNames.KeyValue, key.Memory, writes)
            : TouchedKeys.Rows(TableNames.KeyValue, KeyRanges.Of(key, end), writes);
}
