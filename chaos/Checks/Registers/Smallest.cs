using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Checks.Registers;

/// <summary>
/// Shrinks a non-linearizable history of one row to the fewest operations that still show the violation. It removes
/// only operations whose absence can't invalidate a valid history: reads, failed comparisons and, once those are gone,
/// all writes of a value together with the operations that observed it.
/// </summary>
internal static class Smallest
{
    /// <summary>Shrinks the history.</summary>
    /// <param name="operations">Operations of one row that have no valid order.</param>
    public static IReadOnlyList<Operation> Of(IReadOnlyList<Operation> operations)
    {
        var left = operations.ToList();
        foreach (var operation in operations.Where(IsOnlyALook).Reverse())
        {
            LeaveOut(left, [operation]);
        }

        foreach (
            var same in operations.Where(operation => !IsOnlyALook(operation)).GroupBy(operation => operation.Value)
        )
        {
            // Keep them if a compare-and-set expected or wrote the value: removing them would invalidate it.
            var seen = left.Where(other => Sees(other, same.Key)).ToList();
            if (
                !left.Any(RegisterCheck.IsMismatch)
                && same.All(operation => operation.Kind == OperationKind.Write)
                && seen.TrueForAll(other => other.Kind == OperationKind.Read)
            )
            {
                LeaveOut(left, [.. same, .. seen]);
            }
        }

        return left;
    }

    private static void LeaveOut(List<Operation> left, IReadOnlyList<Operation> some)
    {
        var without = left.Except(some).ToList();
        if (RegisterCheck.IsBroken(without))
        {
            left.Clear();
            left.AddRange(without);
        }
    }

    private static bool IsOnlyALook(Operation operation) =>
        operation.Kind == OperationKind.Read || RegisterCheck.IsMismatch(operation);

    private static bool Sees(Operation operation, string? value) =>
        operation.Kind switch
        {
            OperationKind.Read => operation.Result == value,
            OperationKind.CompareAndSet => operation.Expected == value,
            _ => false,
        };
}
