using System.Text.Json;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// Checks that merged rows have the expected value. Each write adds 1 to a sum and a new element to a set. So the sum
/// equals the number of elements, and an element exists until a delete or an expiry, and not after it.
/// </summary>
internal static class MergedCheck
{
    /// <summary>By how many microseconds sound clocks may differ.</summary>
    public const long Margin = 500_000;

    /// <summary>For so many microseconds after a clock was wrong, stamps may still be ahead.</summary>
    private const long AfterWrongClock = 30_000_000;

    /// <summary>Checks each row's reads, which query at least a majority.</summary>
    public static IEnumerable<Violation> Judge(
        IReadOnlyList<Operation> operations,
        IReadOnlyList<FaultRecord> faults
    ) =>
        from row in operations
            .Where(operation => operation.Outcome != Outcome.Failed)
            .GroupBy(operation => operation.Key)
        let adds = row.Where(operation => operation.Kind == OperationKind.Patch).ToList()
        let removals = row.Select(operation => RemovalOf(operation, adds, faults)).OfType<Removal>().ToList()
        from violation in row.Where(read => read is { Kind: OperationKind.Read, Outcome: Outcome.Ok })
            .Select(read => Judge(read, adds.FindAll(add => add.Begin < read.End), removals))
            .OfType<Violation>()
            .Take(1)
        select violation;

    /// <summary>Whether a clock fault may have moved an expiry between two moments.</summary>
    public static bool WasClockWrong(IEnumerable<FaultRecord> faults, long from, long to) =>
        faults.Any(fault =>
            fault.Fault.StartsWith("clock", StringComparison.Ordinal)
            && fault.Begin < to + AfterWrongClock
            && fault.End > from - AfterWrongClock
        );

    private static Violation? Judge(Operation read, List<Operation> adds, List<Removal> removals)
    {
        using var row = JsonDocument.Parse(read.Result ?? """{"n":0,"tags":[]}""");
        var tags = row.RootElement.GetProperty("tags").EnumerateArray().Select(tag => tag.GetString()).ToList();
        Violation Wrong(Promise promise, string expected, params Operation[] evidence) =>
            new(promise, read.Key, expected, read.Result ?? "no row") { Evidence = [.. evidence, read] };

        if (tags.Exists(tag => !adds.Exists(add => add.Value == tag)))
        {
            return Wrong(Promise.NothingComesFromNowhere, "elements that were added");
        }

        if (row.RootElement.GetProperty("n").GetDecimal() != tags.Count)
        {
            return Wrong(Promise.ExactlyOnce, $"a sum of {tags.Count}, one for each element");
        }

        foreach (var add in adds.Where(add => LatestOf(add) < read.Begin))
        {
            var isShown = tags.Contains(add.Value);
            if (!isShown && !removals.Exists(removal => removal.Earliest < read.End && removal.Latest > add.Begin))
            {
                return Wrong(Promise.NothingAcknowledgedIsLost, $"the element of {add}", add);
            }

            if (
                isShown
                && removals.Find(removal => removal.Latest < read.Begin && removal.Takes(add, adds)) is { } removed
            )
            {
                return Wrong(
                    Promise.NothingAcknowledgedIsLost,
                    $"no element of {add}, which was deleted or has expired",
                    add,
                    removed.By
                );
            }
        }

        return null;
    }

    /// <summary>A write to one replica may reach the others at any later time.</summary>
    private static long LatestOf(Operation write) => write.Quorum == CopyClient.ToOne ? long.MaxValue : write.Latest;

    private static Removal? RemovalOf(Operation write, List<Operation> adds, IReadOnlyList<FaultRecord> faults)
    {
        if (write.Kind == OperationKind.Write)
        {
            return new Removal(write, write.Begin, write.Latest);
        }

        if (write.TtlMs is not { } ttl)
        {
            return null;
        }

        var (earliest, latest) = (write.Begin + (1000 * ttl) - Margin, write.End + (1000 * ttl) + Margin);
        var isOnTime = !write.IsOpen && !adds.Exists(add => add.IsOpen) && !WasClockWrong(faults, write.Begin, latest);
        return isOnTime ? new Removal(write, earliest, latest) : new Removal(write, write.Begin, long.MaxValue);
    }

    /// <summary>A delete, or the expiry that a write set.</summary>
    /// <param name="By">The delete or the write.</param>
    /// <param name="Earliest">When it can have happened at the earliest.</param>
    /// <param name="Latest">When it has happened for sure.</param>
    private sealed record Removal(Operation By, long Earliest, long Latest)
    {
        /// <summary>Whether it has removed an addition permanently. A concurrent update keeps the row alive.</summary>
        public bool Takes(Operation add, List<Operation> adds) =>
            (add == By || LatestOf(add) < By.Begin)
            && !adds.Exists(other =>
                other != By && LatestOf(other) > By.Begin && (other.Begin < Latest || other.Quorum == CopyClient.ToOne)
            );
    }
}
