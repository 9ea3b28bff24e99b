using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;
using RaftCluster.Bench.Wire;

namespace RaftCluster.Bench.Cost;

/// <summary>
/// Compares the processor time of a new cluster with that of etcd, both with their default options. It prints Markdown
/// tables, a line as soon as it is measured.
/// </summary>
/// <param name="program">The node.</param>
/// <param name="etcd">The etcd program.</param>
/// <param name="folder">Where data and logs go; it is removed afterwards.</param>
/// <param name="rows">How many rows: a multiple of 100.</param>
/// <param name="scale">The length of the rounds, as a share of their full length.</param>
internal sealed class CostRun(string program, string etcd, string folder, int rows, double scale)
{
    private static readonly TimeSpan _reading = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan _idleSample = TimeSpan.FromSeconds(3);

    /// <summary>Whether this product's requests show a token. Those of etcd never do.</summary>
    public bool UsesToken { get; init; }

    /// <summary>Measures.</summary>
    /// <returns>The process's exit code.</returns>
    /// <exception cref="IOException">A server did not start, or gave a wrong response.</exception>
    public async Task<int> MeasureAsync(IReadOnlyList<CostRow> wanted, CancellationToken stop)
    {
        if (!OperatingSystem.IsLinux() || !Programs.IsThere(etcd))
        {
            throw new IOException("cost needs Linux, and etcd on the path or named by --etcd");
        }

        try
        {
            await using var own = new RaftServers(program, Path.Combine(folder, "raftcluster"))
            {
                RequiresTokens = UsesToken,
            };
            await using var other = new EtcdServers(etcd, Path.Combine(folder, "etcd"), Dialects.EtcdGrpc);
            await own.StartAsync(stop);
            await other.StartAsync(stop);
            var ours = new CostSide(own, rows) { Token = UsesToken ? await own.MakeTokenAsync(stop) : null };
            var theirs = new CostSide(other, rows);
            Console.WriteLine(
                $"{rows:N0} rows, etcd {EtcdServers.VersionOf(etcd)}, {Environment.ProcessorCount} processors"
            );
            Console.WriteLine();
            Console.WriteLine("| Request | Clients | µs | etcd | Ratio | Requests/s | etcd | p99, ms | etcd |");
            Console.WriteLine("|---|--:|--:|--:|--:|--:|--:|--:|--:|");
            await CompareAsync(CostRow.Fill, rows / CostClient.Batch, [ours, theirs], stop);
            foreach (var row in wanted)
            {
                // In this order, a drift in the machine's speed affects both products equally.
                await CompareAsync(row, (int)Math.Ceiling(row.Writes * scale), [ours, theirs, theirs, ours], stop);
            }

            await CompareAtRestAsync(ours, theirs, stop);
            return 0;
        }
        finally
        {
            if (Directory.Exists(folder))
            {
                Directory.Delete(folder, recursive: true);
            }
        }
    }

    private static string Figure(double value) => value < 10 ? $"{value:N1}" : $"{value:N0}";

    private static void Print(string what, double ours, double theirs) =>
        Console.WriteLine($"| {what} | {Figure(ours)} | {Figure(theirs)} |");

    private async Task CompareAsync(CostRow row, int writes, CostSide[] turns, CancellationToken stop)
    {
        var (ours, theirs) = (new CostTotal(), new CostTotal());
        foreach (var side in turns)
        {
            await side.RunAsync(row, writes, _reading * scale, side == turns[0] ? ours : theirs, stop);
        }

        var ratio = ours.Microseconds / theirs.Microseconds;
        string[] cells =
        [
            row.Title,
            $"{row.Clients}",
            Figure(ours.Microseconds),
            Figure(theirs.Microseconds),
            ratio < 0.01 ? $"{ratio:F3}" : $"{ratio:F2}",
            Figure(ours.Rate),
            Figure(theirs.Rate),
            Figure(ours.P99Milliseconds),
            Figure(theirs.P99Milliseconds),
        ];
        Console.WriteLine($"| {string.Join(" | ", cells)} |");
    }

    private async Task CompareAtRestAsync(CostSide ours, CostSide theirs, CancellationToken stop)
    {
        Console.WriteLine();
        Console.WriteLine("| After all of that | RaftCluster | etcd |");
        Console.WriteLine("|---|--:|--:|");

        // The median leaves out a compaction that starts some seconds after the last write.
        var (own, other) = (new double[7], new double[7]);
        for (var sample = 0; sample < own.Length; sample++)
        {
            var (ownBefore, otherBefore) = (ours.Used, theirs.Used);
            await Task.Delay(_idleSample, stop);
            (own[sample], other[sample]) = (ours.Used - ownBefore, theirs.Used - otherBefore);
        }

        static double PerSecond(double[] used) => Statistics.Median(used) * 1000 / _idleSample.TotalSeconds;
        Print("idle cluster, ms of processor time a second", PerSecond(own), PerSecond(other));
        Print("memory of the largest node, MiB", ours.Resident(), theirs.Resident());
        Print("disk of a node, MiB", DiskOf(ours), DiskOf(theirs));
        Print("restart of all nodes after a kill, s", await ours.RestartAsync(stop), await theirs.RestartAsync(stop));
        Print("memory of the largest node after it, MiB", ours.Resident(), theirs.Resident());
    }

    private double DiskOf(CostSide side) =>
        new DirectoryInfo(Path.Combine(folder, side.Servers.Name))
            .EnumerateFiles("*", SearchOption.AllDirectories)
            .Sum(static file => file.Exists ? file.Length : 0) / (double)(side.Servers.Nodes.Count << 20);
}
