using System.Globalization;
using RaftCluster.Chaos.Ageing;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Leaderless;
using RaftCluster.Chaos.Sites;

namespace RaftCluster.Chaos.Soak;

/// <summary>Takes each <see cref="Measure"/> of a soak test.</summary>
/// <param name="context">The cluster under faults.</param>
/// <param name="other">The second site, which has one node.</param>
/// <param name="window">Averages the bytes written. A median of short intervals would hide compactions.</param>
internal sealed class Sampler(FaultContext context, Site other, TimeSpan window)
{
    private const double MiB = 1 << 20;

    private readonly List<(int Process, long At, double Bytes)> _written = [];

    /// <summary>Measures the nodes, and the successful requests for single rows among the recent records.</summary>
    public async Task<Dictionary<string, Dictionary<string, double>>> TakeAsync(IEnumerable<HistoryRecord> recent)
    {
        var values = Measure.All.ToDictionary(measure => measure.Key, _ => new Dictionary<string, double>());
        foreach (var (owner, site) in new[] { (context, SoakSetup.FirstSite), (other.Run.Context, other.Name) })
        {
            // An open directory would keep a fault from unmounting its node's disk.
            foreach (
                var node in owner.Nodes.Concat(owner.Group.Replicas).Where(node => node.IsUp && !owner.IsClaimed(node))
            )
            {
                var name = owner == context ? node.Id : site;
                try
                {
                    Set(Measure.Files, name, Directory.GetFileSystemEntries($"/proc/{node.ProcessId}/fd").Length);
                    Set(Measure.Memory, name, ProcessState.OwnBytes(node.ProcessId) / MiB);
                    Set(
                        Measure.Disk,
                        name,
                        AgeFigures.FilesIn(owner.Group.DataOf(node)).Sum(file => file.Length) / MiB
                    );
                    Set(Measure.Written, name, WriteRate(node) / 1024);
                }
                catch (Exception gone) when (gone is IOException or UnauthorizedAccessException)
                {
                    // A fault has just killed the node.
                }

                if (
                    owner.Nodes.Contains(node) && await PlacementCalls.SendAsync(node, "GET", "/metrics") is { } metrics
                )
                {
                    var lines = metrics.Text.Split('\n');
                    Set(
                        Measure.Tombstones,
                        name,
                        owner == context ? NumberOf(lines, "raftcluster_leaderless_tombstones ") : null
                    );
                    Set(Measure.Tombstones, $"{site} shared", NumberOf(lines, "raftcluster_site_tombstones "));
                }
            }
        }

        var latencies =
            from request in recent.OfType<Operation>()
            where
                request
                    is { Outcome: Outcome.Ok }
                        and (
                            { Kind: OperationKind.Write }
                            or { Kind: OperationKind.Read, Consistency: Consistency.Linearizable, IsLeaderless: false }
                        )
            group (request.End - request.Begin) / 1e3 by request.IsLeaderless ? "leaderless"
            : request.Kind == OperationKind.Write ? "writes"
            : "reads";
        foreach (var kind in latencies)
        {
            var sorted = kind.Order().ToList();
            Set(Measure.Median, kind.Key, sorted[sorted.Count / 2]);
            Set(Measure.Tail, kind.Key, sorted[sorted.Count * 99 / 100]);
        }

        return values;

        void Set(Measure measure, string of, double? value)
        {
            if (value is { } known)
            {
                values[measure.Key][of] = Math.Round(known, 2);
            }
        }
    }

    private static double? NumberOf(string[] lines, string start) =>
        Array.Find(lines, line => line.StartsWith(start, StringComparison.Ordinal)) is { } found
            ? double.Parse(found.AsSpan(start.Length), CultureInfo.InvariantCulture)
            : null;

    /// <summary>
    /// The bytes a second; null at the first sample of a process. The kernel's <c>write_bytes</c> would count whole
    /// folios of the page cache, whose size varies.
    /// </summary>
    private double? WriteRate(NodeProcess node)
    {
        var (process, now) = (node.ProcessId, context.Journal.Now);
        if (NumberOf(File.ReadAllLines($"/proc/{process}/io"), "wchar: ") is not { } bytes)
        {
            return null;
        }

        _written.RemoveAll(earlier => earlier.At < now - window.TotalMicroseconds);
        var first = _written.Find(earlier => earlier.Process == process);
        _written.Add((process, now, bytes));
        return first.Process == process ? (bytes - first.Bytes) * 1e6 / (now - first.At) : null;
    }
}
