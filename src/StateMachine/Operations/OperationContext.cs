using System.Text;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

/// <summary>
/// Runs the operations of one transaction in order, and checks the guards for each. A guard is a key prefix that only
/// the holder of a lock may write. A writer shows that it holds the lock by its fence: the number of its grant.
/// </summary>
/// <param name="decisions">
/// For each nested transaction, in execution order, whether its conditions hold. They are all evaluated before any
/// operation runs. Null if there are no nested transactions.
/// </param>
internal readonly ref struct OperationContext(
    Overlay rows,
    Guards guards,
    ReadOnlySpan<Fence> fences,
    SharedTables shared,
    Queue<bool>? decisions = null
)
{
    private readonly ReadOnlySpan<Fence> _fences = fences;

    public Overlay Rows => rows;

    public SharedTables Shared => shared;

    /// <summary>The secondary indexes, for an operation that checks unique values itself, as an upload does.</summary>
    public IndexedTables? Indexed { get; init; }

    /// <summary>
    /// Limits the total reads of all operations, so that the applying thread is not blocked for long.
    /// </summary>
    public ReadAllowance Allowance { get; init; } = new();

    /// <summary>Checks an operation's guards, and runs it.</summary>
    /// <returns>Its result; null when it failed, and <see cref="Overlay.Failure"/> says why.</returns>
    public OperationResult? TryRun(Operation operation)
    {
        if (guards.Any && operation.FindGuard(this) is { } guardingLock)
        {
            rows.Fail(new OperationFailure.Guarded(guardingLock));
            return null;
        }

        var result = operation.Evaluate(this);
        return rows.Failure is null ? result : null;
    }

    /// <summary>Fails the transaction.</summary>
    /// <returns>Null, for the operation to return.</returns>
    public OperationResult? Fail(FailureKind kind, string detail)
    {
        rows.Fail(kind, detail);
        return null;
    }

    /// <summary>Returns the result, or fails the transaction if it has read more than allowed.</summary>
    public OperationResult? FailIfOverspent(OperationResult? result) =>
        Allowance.Overspent() is { } why ? Fail(why.Kind, why.Detail) : result;

    /// <summary>Whether the conditions of the next nested transaction were true.</summary>
    public bool NextDecision() => decisions!.Dequeue();

    /// <summary>The name of a lock that guards a row and whose fence the writer lacks; null for none.</summary>
    public string? FindGuard(string table, ReadOnlySpan<byte> key) =>
        guards.FindMissingFence(Encoding.UTF8.GetBytes(table), key, _fences);

    /// <summary>
    /// The name of a lock that guards one of the written rows and whose fence the writer lacks; null for none.
    /// </summary>
    public string? FindGuard(TouchedKeys[] touched)
    {
        foreach (var keys in touched)
        {
            if (!keys.Writes)
            {
                continue;
            }

            // A range has an end, and a single row has none.
            var missing = keys.End is { } end
                ? guards.FindMissingFence(Encoding.UTF8.GetBytes(keys.Table), keys.Start.Span, end.Span, _fences)
                : FindGuard(keys.Table, keys.Start.Span);
            if (missing is not null)
            {
                return missing;
            }
        }

        return null;
    }
}
