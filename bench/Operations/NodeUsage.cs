using RaftCluster.Bench.Report;

namespace RaftCluster.Bench.Operations;

/// <summary>The CPU seconds, bytes written, open files, threads and resident bytes of a node, on average.</summary>
internal readonly record struct NodeUsage(double Cpu, double Written, double Files, double Threads, double Resident)
{
    public static NodeUsage Of(IReadOnlyList<int> nodes) =>
        new(
            Processor.Read(nodes, []).Servers / nodes.Count,
            nodes.Average(Memory.Written),
            nodes.Average(static node => Directory.GetFileSystemEntries($"/proc/{node}/fd").Length),
            nodes.Average(static node => Directory.GetFileSystemEntries($"/proc/{node}/task").Length),
            nodes.Average(Memory.Resident)
        );

    public NodeUsage Since(NodeUsage before) =>
        new(
            Cpu - before.Cpu,
            Written - before.Written,
            Files - before.Files,
            Threads - before.Threads,
            Resident - before.Resident
        );

    /// <summary>
    /// What has grown in this second half of the rounds. The margins allow for a flush, a compaction, the thread pool
    /// and caches that are still filling.
    /// </summary>
    public IEnumerable<string> GrowthAfter(NodeUsage firstHalf)
    {
        (string Name, bool Grows)[] checks =
        [
            ("CPU time grows", Cpu > (1.5 * firstHalf.Cpu) + 1),
            ("disk writes grow", Written > (1.5 * firstHalf.Written) + (256 << 20)),
            ("open files grow", Math.Min(Files, firstHalf.Files) > 20),
            ("threads grow", Math.Min(Threads, firstHalf.Threads) > 8),
            ("memory grows", Math.Min(Resident, firstHalf.Resident) > 32 << 20),
        ];
        return checks.Where(static check => check.Grows).Select(static check => check.Name);
    }
}
