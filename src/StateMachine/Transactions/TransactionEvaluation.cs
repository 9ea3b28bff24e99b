using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

/// <summary>
/// Evaluates a transaction of several operations against an overlay, which buffers its changes on top of the stored
/// rows. If it succeeds, the caller writes those changes.
/// </summary>
internal static class TransactionEvaluation
{
    /// <summary>The index of the failed operation, for a failure that no operation has caused.</summary>
    private const int NoOperation = -1;

    /// <summary>Checks the required definitions, evaluates the conditions, and runs the chosen branch.</summary>
    /// <param name="rows">
    /// An empty overlay. Afterwards it has the transaction's changes, which are valid unless it failed.
    /// </param>
    /// <param name="guards">Which keys only holders of locks may write.</param>
    /// <param name="fences">The locks that the writer holds.</param>
    /// <returns>The outcome, with the revision from before the transaction.</returns>
    public static Outcome Run(
        Transaction transaction,
        Overlay rows,
        Guards guards,
        ReadOnlySpan<Fence> fences,
        SharedTables shared,
        IndexedTables? indexed = null
    )
    {
        // The overlay's revision is the one that this transaction would create.
        var revision = rows.Revision - 1;
        // The request was validated against these table definitions, so it fails if one has changed since.
        foreach (var requirement in transaction.Requires)
        {
            var definition = rows.GetMetadata(SystemTables.Tables, Encoding.UTF8.GetBytes(requirement.Table));
            if (definition.Revision != requirement.Revision)
            {
                return new Outcome.Failed(revision, FailureKind.TableChanged, NoOperation, requirement.Table);
            }
        }

        // Conditions on ranges share one scan of the rows.
        var ranges = RangeConditions.Of(transaction, rows);
        var succeeded = ConditionEvaluation.AreTrue(transaction.If, rows, ranges);
        var branch = succeeded ? transaction.Then : transaction.Else;
        var results = ImmutableArray.CreateBuilder<OperationResult>(branch.Length);

        // The conditions of nested transactions are decided now, so that none of them sees this transaction's writes.
        var context = new OperationContext(rows, guards, fences, shared, Decisions.Of(branch, rows, ranges))
        {
            Indexed = indexed,
        };
        foreach (var operation in branch)
        {
            if (context.TryRun(operation) is not { } result)
            {
                return OutcomeOfFailure(rows, revision, operationIndex: results.Count, inElse: !succeeded);
            }

            results.Add(result);
        }

        return new Outcome.Transacted(revision, succeeded, results.MoveToImmutable());
    }

    /// <summary>The outcome after an operation has failed, and has left the reason in the overlay.</summary>
    private static Outcome OutcomeOfFailure(Overlay rows, long revision, int operationIndex, bool inElse) =>
        rows.Failure switch
        {
            OperationFailure.Impossible why => new Outcome.Failed(
                revision,
                why.Kind,
                operationIndex,
                why.Detail,
                inElse
            ),
            OperationFailure.Mismatched why => new Outcome.Failed(
                revision,
                FailureKind.PathMismatch,
                operationIndex,
                Detail: "",
                inElse
            )
            {
                Mismatch = why.Mismatch,
            },
            OperationFailure.Guarded guarded => Fenced(rows, revision, guarded.Lock),
            _ => throw new InvariantException("an operation without a result must report a reason"),
        };

    /// <summary>The rejection of a write that lacks a lock.</summary>
    public static Outcome.Fenced Fenced(Overlay rows, long revision, string name) =>
        new(revision, name, CurrentFence(rows, name));

    /// <summary>The fence of a lock's present holder; 0 when there is none.</summary>
    public static long CurrentFence(Overlay rows, string name) =>
        rows.Find(SystemTables.Locks, Encoding.UTF8.GetBytes(name)) is { } row
            ? LockRules.CurrentFence(row.Value.Span)
            : 0;

    /// <summary>Removes the implicit leases, which puts created, that no longer have any rows.</summary>
    public static void EndUnusedLeases(Overlay rows)
    {
        foreach (var lease in rows.Lists.LeasesWithRemovals)
        {
            var key = LeaseRecord.KeyOf(lease);
            if (
                rows.Find(SystemTables.Leases, key) is { } row
                && LeaseRecord.IsImplicit(row.Value.Span)
                && rows.Lists.IsEmpty(lease)
            )
            {
                rows.Delete(SystemTables.Leases, key);
            }
        }
    }
}
