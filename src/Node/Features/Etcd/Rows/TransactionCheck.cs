using Google.Protobuf;
using Google.Protobuf.Collections;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>Validates transactions, puts and deletes by etcd's rules, before anything is proposed.</summary>
internal static class TransactionCheck
{
    /// <summary>
    /// Validates a transaction; null if it is valid. It checks each operation, then their total number, and last that
    /// neither branch writes a key twice.
    /// </summary>
    public static EtcdStatus? Check(TxnRequest request, NodeOptions options)
    {
        if (Check(request, options.EtcdMaxOperations, options) is { } error)
        {
            return error;
        }

        if (CountOf(request) > EtcdLimits.MaxNestedOperations)
        {
            return EtcdStatus.TooManyOperations;
        }

        var writesKeyTwice = WriteSet.Of(request.Success) is null || WriteSet.Of(request.Failure) is null;
        return writesKeyTwice ? EtcdStatus.DuplicateKey : null;
    }

    /// <summary>Validates a put; null if it is valid.</summary>
    public static EtcdStatus? Check(PutRequest request, NodeOptions options)
    {
        if (request.Key.IsEmpty)
        {
            return EtcdStatus.EmptyKey;
        }

        if (IsTooLong(request.Key) || IsTooLong(request.Value, options))
        {
            return EtcdStatus.RequestTooLarge;
        }

        // "Ignore" means to keep the row's current value or lease, so the request must not bring a new one.
        if (request.IgnoreValue && !request.Value.IsEmpty)
        {
            return EtcdStatus.ValueProvided;
        }

        if (request.IgnoreLease && request.Lease != 0)
        {
            return EtcdStatus.LeaseProvided;
        }

        // No lease has a negative id here.
        if (request.Lease < 0)
        {
            return EtcdStatus.LeaseNotFound;
        }

        return null;
    }

    /// <summary>Validates a delete; null if it is valid.</summary>
    public static EtcdStatus? Check(DeleteRangeRequest request) =>
        request.Key.IsEmpty ? EtcdStatus.EmptyKey : CheckLength(request.Key, request.RangeEnd);

    /// <summary>
    /// Whether a key is too long for a log entry. The limit on requests alone does not ensure that it fits.
    /// </summary>
    private static bool IsTooLong(ByteString key) => key.Length > FieldLimits.MaximumLongKeyLength;

    /// <summary>
    /// Whether a value exceeds the node's limit for values. The limit applies here only if the operator has changed it,
    /// because its default is lower than etcd's, and etcd's clients expect their longer values to be accepted.
    /// </summary>
    private static bool IsTooLong(ByteString value, NodeOptions options) =>
        value.Length > options.MaxValue && options.MaxValue != NodeOptions.DefaultMaxValue;

    private static EtcdStatus? CheckLength(ByteString key, ByteString end) =>
        IsTooLong(key) || IsTooLong(end) ? EtcdStatus.RequestTooLarge : null;

    /// <summary>Counts the comparisons and operations of both branches, including the nested ones.</summary>
    private static int CountOf(TxnRequest request) =>
        request.Compare.Count
        + request
            .Success.Concat(request.Failure)
            .Sum(static operation => operation.RequestTxn is { } inner ? 1 + CountOf(inner) : 1);

    /// <summary>
    /// Validates one level of a transaction, whose longest list may have <paramref name="max"/> items.
    /// </summary>
    private static EtcdStatus? Check(TxnRequest request, int max, NodeOptions options)
    {
        var operations = Math.Max(request.Compare.Count, Math.Max(request.Success.Count, request.Failure.Count));
        if (operations > max)
        {
            return EtcdStatus.TooManyOperations;
        }

        if (request.Compare.Any(compare => compare.Key.IsEmpty))
        {
            return EtcdStatus.EmptyKey;
        }

        if (request.Compare.Any(compare => IsTooLong(compare.Key) || IsTooLong(compare.RangeEnd)))
        {
            return EtcdStatus.RequestTooLarge;
        }

        // As in etcd, a nested transaction may have only the operations that this level leaves of the limit. With a
        // limit of 128 and a longest list of 100 here, that is 28.
        return request
            .Success.Concat(request.Failure)
            .Select(operation => Check(operation, max - operations, options))
            .FirstOrDefault(error => error is not null);
    }

    private static EtcdStatus? Check(RequestOp operation, int max, NodeOptions options) =>
        operation.RequestCase switch
        {
            RequestOp.RequestOneofCase.RequestRange => RangeResponses.Check(operation.RequestRange)
                ?? CheckLength(operation.RequestRange.Key, operation.RequestRange.RangeEnd),
            RequestOp.RequestOneofCase.RequestPut => Check(operation.RequestPut, options),
            RequestOp.RequestOneofCase.RequestDeleteRange => Check(operation.RequestDeleteRange),
            RequestOp.RequestOneofCase.RequestTxn => Check(operation.RequestTxn, max, options),
            // An empty operation. etcd responds to it with this error too.
            _ => EtcdStatus.KeyNotFound,
        };

    /// <summary>
    /// The keys that a branch writes. No key may be put twice, or both put and deleted, but it may be deleted twice.
    /// </summary>
    /// <remarks>
    /// etcd's own check misses two cases, and programs rely on that, so they pass here too. A delete with no upper
    /// bound conflicts with no put. And a nested transaction may delete what an earlier nested one has put.
    /// </remarks>
    private sealed class WriteSet
    {
        private readonly HashSet<ByteString> _puts = [];
        private readonly List<KeyRange> _deletes = [];

        /// <summary>The keys of a branch; null if it writes one of them twice in a forbidden way.</summary>
        public static WriteSet? Of(RepeatedField<RequestOp> operations)
        {
            // The order matters, because only puts are checked, against what has been collected so far: first this
            // level's deletes, then the nested transactions, and last this level's puts.
            var all = new WriteSet();
            all._deletes.AddRange(
                operations
                    // This is null for other operations. An "open" end means no upper bound.
                    .Select(static operation => operation.RequestDeleteRange)
                    .Where(static delete => delete is not null && !KeyRanges.IsOpen(delete.RangeEnd))
                    .Select(static delete => KeyRanges.Of(delete.Key, delete.RangeEnd))
            );
            foreach (
                var inner in operations
                    .Select(static operation => operation.RequestTxn)
                    .Where(static inner => inner is not null)
            )
            {
                // Each branch must be valid by itself, and put no key that is written already. The two are not checked
                // against each other, because only one of them runs.
                if (
                    Of(inner.Success) is not { } then
                    || Of(inner.Failure) is not { } otherwise
                    || then._puts.Any(all.Has)
                    || otherwise._puts.Any(all.Has)
                )
                {
                    return null;
                }

                all._puts.UnionWith(then._puts);
                all._puts.UnionWith(otherwise._puts);
                all._deletes.AddRange(then._deletes);
                all._deletes.AddRange(otherwise._deletes);
            }

            foreach (var operation in operations)
            {
                if (operation.RequestPut is not { } put)
                {
                    continue;
                }

                if (all.Has(put.Key))
                {
                    return null;
                }

                all._puts.Add(put.Key);
            }

            return all;
        }

        private bool Has(ByteString key) =>
            _puts.Contains(key) || (_deletes.Count > 0 && _deletes.Exists(deleted => deleted.Contains(key.Span)));
    }
}
