using System.Text;
using RaftCluster.StateMachine.Locks;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

/// <summary>Does the operations of one transaction, one after the other.</summary>
/// <param name="rows">The rows as the operations before left them.</param>
/// <param name="guards">What the fences are compared with.</param>
/// <param name="fences">The locks that the writer holds.</param>
/// <param name="shared">Which tables are shared with other clusters.</param>
/// <param name="decisions">What the conditions of nested transactions came to, in the order in which these are done; null without any.</param>
internal readonly ref struct OperationContext(Overlay rows, Guards guards, ReadOnlySpan<Fence> fences, SharedTables shared, Queue<bool>? decisions = null)
{
    private readonly ReadOnlySpan<Fence> _fences = fences;

    public Overlay Rows => rows;

    public SharedTables Shared => shared;

    /// <summary>Limits the reads of all operations together: the thread that applies must not be held up at length.</summary>
    public ReadAllowance Allowance { get; init; } = new();

    /// <summary>Does an operation.</summary>
    /// <returns>Its result; null when it failed, and <see cref="Overlay.Failure"/> says why.</returns>
    public OperationResult? TryDo(Operation operation)
    {
        if (guards.Any && operation.FindGuard(this) is { } missing)
        {
            rows.Fail(new OperationFailure.Guarded(missing));
            return null;
        }

        var result = operation.Evaluate(this);
        return rows.Failure is null ? result : null;
    }

    /// <summary>Lets the transaction fail.</summary>
    /// <returns>Null, for the operation to return.</returns>
    public OperationResult? Fail(FailureKind kind, string detail)
    {
        rows.Fail(kind, detail);
        return null;
    }

    /// <summary>Passes a result on, unless the transaction has read more than it may.</summary>
    public OperationResult? FailIfOverspent(OperationResult? result) =>
        Allowance.Overspent() is { } why ? Fail(why.Kind, why.Detail) : result;

    /// <summary>Whether the conditions of the next nested transaction were true.</summary>
    public bool NextDecision() => decisions!.Dequeue();

    /// <summary>Finds a lock that guards a row and whose fence the writer lacks.</summary>
    public string? FindGuard(string table, ReadOnlySpan<byte> key) => guards.Missing(Encoding.UTF8.GetBytes(table), key, _fences);

    /// <summary>Finds a lock that guards one of the written rows and whose fence the writer lacks.</summary>
    public string? FindGuard(TouchedKeys[] touched)
    {
        foreach (var keys in touched)
        {
            var missing = !keys.Writes ? null
                : keys.End is { } end ? guards.Missing(Encoding.UTF8.GetBytes(keys.Table), keys.Start.Span, end.Span, _fences)
                : FindGuard(keys.Table, keys.Start.Span);
            if (missing is not null)
            {
                return missing;
            }
        }

        return null;
    }
}
