using System.Diagnostics;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Report;
using RaftCluster.Bench.Servers;
using static RaftCluster.Bench.Replicas.ReplicaCluster;

namespace RaftCluster.Bench.Replicas;

/// <summary>Measures what a read costs its node and the leader, and how evenly the client spreads reads.</summary>
internal static class ReadsRun
{
    private const int Processors = 4;
    private const int ReadsOfClient = 500;

    /// <summary>The best round counts: in the first ones, a new node still compiles its code.</summary>
    private const int Rounds = 6;

    public static async Task MeasureAsync(ReplicaCluster cluster, int[] counts, CancellationToken stop)
    {
        await cluster.StartAsync(_ => ServerHost.Loopback);
        Print(
            $"| replicas | busiest node's share | session read: node µs | leader µs",
            $"| linearizable: node µs | leader µs | idle leader, ms/s |\n|--:|--:|--:|--:|--:|--:|--:|"
        );
        var (session, linearizable) = (default(Cost), default(Cost));
        foreach (var count in counts)
        {
            await cluster.GrowAsync(count);
            var served = (
                await cluster.ReadNearestDuringAsync(() => Task.Delay(TimeSpan.FromSeconds(20), stop))
            ).Values;
            var idle = await IdleAsync(cluster.Voters.ProcessIds[0], stop);
            session = Measure(cluster, Work.GetSession, idle);
            linearizable = Measure(cluster, Work.GetLinearizable, idle);
            await cluster.CheckLeaderAsync();
            Print(
                $"| {count} | {(double)served.Max() / served.Sum():0%} | {session.Node:0} | {session.Leader:0.0}",
                $"| {linearizable.Node:0} | {linearizable.Leader:0.0} | {idle * 1000:0} |"
            );
        }

        Print($"\nCalculated from the last row, for machines of {Processors} processors without writes:\n");
        Print($"| machines that serve reads | session reads/s | linearizable reads/s |\n|--:|--:|--:|");
        foreach (var machines in counts.Where(static count => count > 0))
        {
            Print($"| {machines} | {session.RateOf(machines):N0} | {linearizable.RateOf(machines):N0} |");
        }
    }

    /// <summary>The processors that a node keeps busy without requests.</summary>
    private static async Task<double> IdleAsync(int process, CancellationToken stop)
    {
        var least = double.MaxValue;
        for (var round = 0; round < 3; round++)
        {
            var (started, before) = (Stopwatch.GetTimestamp(), Processor.Read([process], []));
            await Task.Delay(TimeSpan.FromSeconds(2), stop);
            var used = Processor.Read([process], []).Since(before).Servers;
            least = Math.Min(least, used / Stopwatch.GetElapsedTime(started).TotalSeconds);
        }

        return least;
    }

    /// <summary>Reads at the oldest replica, or at a follower if there is none.</summary>
    private static Cost Measure(ReplicaCluster cluster, Work work, double idle)
    {
        var voters = cluster.Voters.ProcessIds;
        var (node, process) = cluster.Replicas.TryPeek(out var replica)
            ? (replica.Node, replica.Process.Id)
            : (cluster.Voters.Nodes[1], voters[1]);
        return Enumerable.Range(0, Rounds).Select(OfRound).MinBy(static cost => cost.Node + cost.Leader);

        Cost OfRound(int round)
        {
            const double Scale = 1e6 / (Clients * ReadsOfClient);
            var (started, before) = (Stopwatch.GetTimestamp(), Processor.Read([process], [voters[0]]));
            cluster.Load.Send(node, work, Clients, ReadsOfClient, round);
            var used = Processor.Read([process], [voters[0]]).Since(before);
            var ofLeader = used.Idle - (idle * Stopwatch.GetElapsedTime(started).TotalSeconds);
            return new(used.Servers * Scale, Math.Max(0, ofLeader) * Scale);
        }
    }

    /// <summary>Microseconds of processor time for a read.</summary>
    private readonly record struct Cost(double Node, double Leader)
    {
        /// <summary>The reads a second at which either those machines or the leader's are saturated.</summary>
        public double RateOf(int machines) => Processors * 1e6 / Math.Max(Node / machines, Leader);
    }
}
