using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Checks.Registers;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>
/// Checks the guarantees of docs/replicate/leaderless.md for each pair of quorums. No value is written twice.
/// </summary>
internal static class QuorumChecks
{
    /// <summary>
    /// Checks majority quorums. A write to one replica counts as unfinished: reads may miss it until one of them has
    /// returned it.
    /// </summary>
    public static IEnumerable<Violation> Linearizable(IEnumerable<Operation> operations, Action<string> undecided) =>
        RegisterCheck.Judge(
            operations.Select(each =>
                each is { Quorum: CopyClient.ToOne, Outcome: Outcome.Ok }
                    ? each with
                    {
                        Outcome = Outcome.Unknown,
                    }
                    : each
            ),
            undecided
        );

    /// <summary>
    /// Checks writes to all replicas with reads from one. A read returns the last write that was acknowledged before it
    /// started, or a later one.
    /// </summary>
    public static IEnumerable<Violation> Regular(
        IReadOnlyList<Operation> operations,
        IReadOnlyList<FaultRecord> faults
    ) =>
        Judge(
            operations,
            (read, writes) =>
            {
                var shownUntil = writes.Find(write => write.Value == read.Result)?.Latest ?? -1;
                return
                    writes.Find(write => Precedes(write, read) && write.Begin > shownUntil) is { } missed
                    // A node that was removed while it was cut off is no member, and does not know it.
                    && !faults.Any(fault =>
                        fault.Fault == "membership" && fault.Begin < read.End && LosesDisk(fault, read, faults)
                    )
                    ? Lost(missed, read)
                    : null;
            }
        );

    /// <summary>
    /// Checks writes to one replica. A read from all returns no earlier time than that of an acknowledged write, unless
    /// that write's disk was lost.
    /// </summary>
    public static IEnumerable<Violation> Latest(
        IReadOnlyList<Operation> operations,
        IReadOnlyList<FaultRecord> faults
    ) =>
        Judge(
            operations,
            (read, writes) =>
                writes.Find(write => MustShow(write, read, faults) && write.RowRevision > (read.RowRevision ?? 0))
                    is { } missed
                    ? Lost(missed, read)
                    : null
        );

    /// <summary>
    /// Checks recorded conflicts. Each acknowledged value exists unless a writer that had read it replaced it, in which
    /// case it must be gone.
    /// </summary>
    public static IEnumerable<Violation> Recorded(
        IReadOnlyList<Operation> operations,
        IReadOnlyList<FaultRecord> faults
    ) =>
        Judge(
            operations,
            (read, writes) =>
            {
                if (read.Quorum != CopyClient.FromAll)
                {
                    return null;
                }

                var shown = Values(read.Result);
                var replaced = writes
                    .Where(write => write.Begin < read.End)
                    .SelectMany(write => Values(write.Expected))
                    .ToHashSet();
                return
                    writes.Find(write =>
                        MustShow(write, read, faults)
                        && (
                            (write.Value is { } value && !shown.Contains(value) && !replaced.Contains(value))
                            || Values(write.Expected).Intersect(shown).Any()
                        )
                    )
                        is { } missed
                    ? Lost(missed, read)
                    : null;
            }
        );

    /// <summary>
    /// The faults, with the nodes whose writes they may lose. A placed row's only disk need not be that of the node
    /// that got the request.
    /// </summary>
    public static IReadOnlyList<FaultRecord> Losses(RunHistory history) =>
        history.Run is { Placed: true } run
            ? history.Faults.ConvertAll(fault => fault.Nodes.Count == 0 ? fault : fault with { Nodes = run.Nodes })
            : history.Faults;

    /// <summary>
    /// The writes with w=1 that each node got within a partition, while no other fault was active. Of placed tables the
    /// sloppy ones: w=1 needs an owner there.
    /// </summary>
    public static List<Operation[]> InPartitions(RunHistory history) =>
        [
            .. from fault in history.Faults
            where
                fault is { Fault: "halves" or "isolate-leader", Effect: Effect.Installed }
                && !history.Faults.Any(fault.Overlaps)
            from write in history.Operations
            where history.Run is { Placed: true } ? IsSloppyWrite(write) : write.Quorum == CopyClient.ToOne
            where write.Begin > fault.Begin && write.End < fault.End
            group write by (fault, write.Node) into side
            select side.ToArray(),
        ];

    /// <summary>Both sides of a partition stay available: no node rejects such a write for lack of replicas.</summary>
    public static IEnumerable<Violation> GoOn(IEnumerable<Operation[]> sides) =>
        from side in sides
        // A stalled machine makes one write of each client time out.
        where
            side.Any(write => Says(write, "too-few-copies"))
            || (
                side.Count(write => Says(write, "copies-timeout")) > 4 && side.All(write => write.Outcome != Outcome.Ok)
            )
        select new Violation(
            Promise.BothSidesGoOn,
            side[0].Node,
            "writes with w=1 that succeed in a partition",
            "refusals"
        )
        {
            Evidence = side,
        };

    private static bool IsSloppyWrite(Operation write) =>
        write.Kind == OperationKind.Write && write.Quorum?.Contains("sloppy=true", StringComparison.Ordinal) == true;

    private static bool Says(Operation write, string code) =>
        write.Error?.Contains(code, StringComparison.Ordinal) == true;

    /// <summary>
    /// Checks each read against the writes to its row that may have been applied. At any quorum, a read returns only
    /// values that were written.
    /// </summary>
    private static IEnumerable<Violation> Judge(
        IReadOnlyList<Operation> operations,
        Func<Operation, List<Operation>, Violation?> judge
    ) =>
        from row in operations.GroupBy(operation => operation.Key)
        let writes = row.Where(write => write is { Kind: OperationKind.Write, Outcome: not Outcome.Failed }).ToList()
        from violation in row.Where(read => read is { Kind: OperationKind.Read, Outcome: Outcome.Ok })
            .Select(read => Invented(read, writes) ?? judge(read, writes))
            .OfType<Violation>()
            .Take(1)
        select violation;

    private static Violation? Invented(Operation read, List<Operation> writes) =>
        Array.Find(
            Values(read.Result),
            value => !writes.Exists(write => write.Value == value && write.Begin < read.End)
        )
            is { } invented
            ? new Violation(Promise.NothingComesFromNowhere, read.Key, "a value that was written", invented)
            {
                Evidence = [read],
            }
            : null;

    private static Violation Lost(Operation write, Operation read) =>
        new(Promise.NothingAcknowledgedIsLost, read.Key, $"the effect of {write}", read.Result ?? "no row")
        {
            Evidence = [write, read],
        };

    private static string[] Values(string? versions) => versions?.Split(' ') ?? [];

    private static bool Precedes(Operation write, Operation read) =>
        write.Outcome == Outcome.Ok && write.End < read.Begin;

    private static bool MustShow(Operation write, Operation read, IReadOnlyList<FaultRecord> faults) =>
        read.Quorum == CopyClient.FromAll
        && Precedes(write, read)
        && !(write.Copies == 1 && faults.Any(fault => fault.Begin < read.End && LosesDisk(fault, write, faults)));

    private static bool LosesDisk(FaultRecord fault, Operation write, IReadOnlyList<FaultRecord> faults) =>
        fault.Nodes.Contains(write.Node)
        && fault.Fault switch
        {
            // The node may notice the damage at any later time.
            "bit-rot" => true,
            "lose-copy" or "lose-disk" or "lose-disk-paused" or "lose-disk-isolated" or "overlapping-changes" =>
                write.Begin < fault.End,
            // A member that leaves delivers first, unless it can't be reached.
            "membership" => write.Begin < fault.End && faults.Any(fault.Overlaps),
            "old-copy" or "old-disk" => write.Begin < fault.End,
            _ => false,
        };
}
