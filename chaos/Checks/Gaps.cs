using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Checks;

/// <summary>The longest time without a successful request while a fault was active.</summary>
/// <param name="Fault">The fault.</param>
/// <param name="Write">Between two successful writes, in microseconds.</param>
/// <param name="Read">Between two successful linearizable reads.</param>
/// <param name="FromHealth">Whether writes succeeded until the fault started. Otherwise an earlier fault contributed to
/// the gap.</param>
internal sealed record Gap(FaultRecord Fault, long Write, long Read, bool FromHealth);

/// <summary>
/// Measures how long writes and reads were unavailable, and checks that the cluster recovers in time.
/// </summary>
internal static class Gaps
{
    /// <summary>
    /// The maximum time that a cluster may take to recover once all faults are healed, in microseconds.
    /// </summary>
    public const long Bound = 15_000_000;

    /// <summary>
    /// A cluster is already unhealthy at the start of a fault if it had no write for this long: the election timeout,
    /// in microseconds.
    /// </summary>
    private const long Silence = 1_000_000;

    /// <summary>The longest gaps around each fault that took effect.</summary>
    public static IReadOnlyList<Gap> Measure(RunHistory history)
    {
        var (writes, reads) = (Ends(history, IsWrite), Ends(history, IsFreshRead));
        return
        [
            .. history
                .Faults.Where(fault => fault.Effect == Effect.Installed)
                .Select(fault => new Gap(
                    fault,
                    Longest(writes, fault.Begin, fault.End),
                    Longest(reads, fault.Begin, fault.End),
                    IsServedAt(writes, fault.Begin)
                )),
        ];
    }

    /// <summary>Whether a write succeeded shortly before the given time.</summary>
    private static bool IsServedAt(long[] ends, long moment)
    {
        var at = Array.BinarySearch(ends, moment);
        var last = (at < 0 ? ~at : at) - 1;
        return last >= 0 && moment - ends[last] < Silence;
    }

    /// <summary>Checks that writes and reads resume within a bound after the last fault is healed.</summary>
    public static IEnumerable<Violation> Judge(RunHistory history)
    {
        (string Name, long[] Ends)[] both = [("write", Ends(history, IsWrite)), ("read", Ends(history, IsFreshRead))];
        var last = history.Operations.Select(operation => operation.Begin).DefaultIfEmpty(0).Max();
        var bound = Bound + (history.End?.ExtraTime ?? 0);
        return from fault in history.Faults
            where
                fault.End + bound < last
                && !history.Faults.Any(other => other.Begin < fault.End + bound && other.End > fault.End)
            from each in both
            where each.Ends.Length > 0 && !each.Ends.Any(end => end > fault.End && end <= fault.End + bound)
            select new Violation(
                Promise.RecoveryIsBounded,
                $"after {fault.Fault} of {string.Join(' ', fault.Nodes)}, healed at {fault.End / 1e6:0.0} s",
                $"a {each.Name} within {bound / 1_000_000} s",
                "none"
            );
    }

    /// <summary>The longest interval without a completed operation that overlaps a time span.</summary>
    private static long Longest(long[] ends, long from, long to)
    {
        var at = Array.BinarySearch(ends, from);
        at = Math.Max(0, (at < 0 ? ~at : at) - 1);
        var longest = 0L;
        for (; at + 1 < ends.Length && ends[at] <= to; at++)
        {
            longest = Math.Max(longest, ends[at + 1] - ends[at]);
        }

        return longest;
    }

    private static bool IsWrite(Operation operation) => AcknowledgedWrites.MakesARevision(operation);

    private static bool IsFreshRead(Operation operation) => operation.Consistency == Consistency.Linearizable;

    private static long[] Ends(RunHistory history, Func<Operation, bool> which) =>
        [
            .. history
                .Operations.Where(operation =>
                    operation.Outcome == Outcome.Ok && !operation.IsLeaderless && which(operation)
                )
                .Select(operation => operation.End)
                .Order(),
        ];
}
