using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.Node.Features.Etcd.Rows;

/// <summary>
/// The operations that a transaction would run, given how its comparisons evaluate on the current rows. Like etcd, it
/// validates all puts among them before the ranges, and ignores branches that are not taken.
/// </summary>
internal sealed class TransactionPath
{
    private readonly Dictionary<TxnRequest, bool> _succeeded = new(ReferenceEqualityComparer.Instance);
    private readonly List<RequestOp> _operations = [];

    private TransactionPath() { }

    /// <summary>The operations that would run, with nested transactions flattened.</summary>
    public IReadOnlyList<RequestOp> Operations => _operations;

    /// <summary>
    /// Evaluates each comparison on the path once. One may scan a long range, so it yields to other long reads by
    /// <paramref name="pace"/>.
    /// </summary>
    public static async ValueTask<TransactionPath> FindAsync(
        IRowReader rows,
        TxnRequest request,
        Pace pace,
        CancellationToken aborted
    )
    {
        var path = new TransactionPath();
        await path.FollowAsync(rows, request, pace, aborted);
        return path;
    }

    /// <summary>Whether the comparisons of a transaction on the path hold.</summary>
    public bool HasSucceeded(TxnRequest request) => _succeeded[request];

    /// <summary>Why a transaction can't be done; null when it can.</summary>
    public EtcdStatus? Check(IRowReader rows) =>
        _operations
            .Select(operation => operation.RequestPut is { } put ? Check(rows, put) : null)
            .Concat(_operations.Select(operation => operation.RequestRange is { } range ? Check(rows, range) : null))
            .FirstOrDefault(static error => error is not null);

    /// <summary>Whether a lease exists. 0 means no lease, and always passes.</summary>
    public static bool HasLease(IRowReader rows, long lease) => lease == 0 || LeaseRecord.Find(rows, lease) is not null;

    /// <summary>
    /// In a standalone range request a negative revision means the newest. In a transaction it counts as older than all
    /// retained history, as in etcd, so it fails once anything was compacted.
    /// </summary>
    private static EtcdStatus? Check(IRowReader rows, RangeRequest range) =>
        range.Revision < 0 && rows.OldestRevision > 0
            ? EtcdStatus.Compacted
            : RangeResponses.CheckRevision(rows, range.Revision);

    private static EtcdStatus? Check(IRowReader rows, PutRequest put)
    {
        // A put that keeps the row's value or lease needs an existing row.
        if (
            (put.IgnoreValue || put.IgnoreLease)
            && rows.Get(TableNames.KeyValue, put.Key.Span, rows.Position.Revision) is null
        )
        {
            return EtcdStatus.KeyNotFound;
        }

        if (HasLease(rows, put.Lease))
        {
            return null;
        }

        return EtcdStatus.LeaseNotFound;
    }

    /// <summary>The operations of all branches, with nested transactions flattened.</summary>
    public static IEnumerable<RequestOp> All(TxnRequest request) =>
        request
            .Success.Concat(request.Failure)
            .SelectMany(static operation => operation.RequestTxn is { } inner ? All(inner) : [operation]);

    private async ValueTask FollowAsync(IRowReader rows, TxnRequest request, Pace pace, CancellationToken aborted)
    {
        var succeeded = true;
        for (var at = 0; succeeded && at < request.Compare.Count; at++)
        {
            succeeded = await Compares.HoldsAsync(rows, request.Compare[at], pace, aborted);
        }

        _succeeded[request] = succeeded;
        foreach (var operation in succeeded ? request.Success : request.Failure)
        {
            if (operation.RequestTxn is { } inner)
            {
                await FollowAsync(rows, inner, pace, aborted);
            }
            else
            {
                _operations.Add(operation);
            }
        }
    }
}
