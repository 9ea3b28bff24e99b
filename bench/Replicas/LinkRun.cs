using System.Diagnostics;
using System.Globalization;
using RaftCluster.Bench.Load;
using RaftCluster.Bench.Regions;
using static RaftCluster.Bench.Replicas.ReplicaCluster;

namespace RaftCluster.Bench.Replicas;

/// <summary>Measures what crosses the link to a zone of replicas.</summary>
internal static class LinkRun
{
    // The hosts of the network.
    private const int Leader = 0;
    private const int Followers = 1;
    private const int Far = 2;

    private static readonly Links _links = new([0, 150, 150], Megabits: 20, LossPerThousand: 0);

    /// <summary>Counts the bytes of IP packets. One crossing is what a follower gets for the same puts.</summary>
    public static async Task MeasureBytesAsync(ReplicaCluster cluster, int[] counts, CancellationToken stop)
    {
        const int PutsOfClient = 300;
        await using var network = new PacketNetwork(_links) { IsBypassed = true };
        await network.StartAsync(stop);
        int[] hosts = [Leader, Followers, Followers, Far];
        await cluster.StartAsync(node => network.HostOf(hosts[node]));
        Print($"| replicas | leader's bytes for a put | crossings of the link |\n|--:|--:|--:|");
        foreach (var count in counts)
        {
            await cluster.GrowAsync(count);
            await PutAsync(PutsOfClient / 10);
            _ = network.TakeBytes();
            await PutAsync(PutsOfClient);
            var bytes = network.TakeBytes();
            await cluster.CheckLeaderAsync();
            Print(
                $"| {count} | {(bytes[Leader, Followers] + bytes[Leader, Far]) / (Clients * PutsOfClient):N0}",
                $"| {(bytes[Leader, Far] + bytes[Followers, Far]) / (bytes[Leader, Followers] / 2.0):0.00} |"
            );
        }

        async Task PutAsync(int each)
        {
            cluster.Load.Send(cluster.Leader, Work.Put, Clients, each, seed: each);
            foreach (var replica in cluster.Replicas)
            {
                // This read waits until the replica has all puts.
                await cluster.Voters.ServesAsync(replica.Node, "/v1/kv?limit=1&fallback=fail", stop);
            }
        }
    }

    /// <summary>A replica joins while writes take most of its link, and the voters would keep no log for it.</summary>
    public static async Task MeasureCatchUpAsync(ReplicaCluster cluster, CancellationToken stop)
    {
        const int Megabytes = 50;
        const int WriteBytes = 200_000;
        await using var network = new PacketNetwork(_links);
        await network.StartAsync(stop);
        await cluster.StartAsync(
            node => network.HostOf(node < 3 ? Leader : Far),
            "--snapshot-log",
            "8MiB",
            "--keep-log",
            "0"
        );
        using var client = new RegionClient(cluster.Voters, stop);
        var value = new byte[1_000_000];
        for (var row = 0; row < Megabytes; row++)
        {
            Random.Shared.NextBytes(value);
            await client.WriteAsync(0, $"large/{row}", value);
        }

        var started = Stopwatch.GetTimestamp();
        var interval = TimeSpan.FromMilliseconds(_links.TimeFor(WriteBytes) / 0.77);
        var writes = await cluster.WriteDuringAsync(cluster.AddAsync(), WriteBytes, interval);
        var took = Stopwatch.GetElapsedTime(started);
        var snapshots = (await cluster.GetAsync(cluster.Replicas.Peek().Node, "/metrics"))
            .Split('\n')
            .Where(static line => line.StartsWith("raftcluster_snapshots_received_total", StringComparison.Ordinal))
            .Sum(static line => double.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture));
        Print(
            $"With writes at {writes * _links.TimeFor(WriteBytes) / took.TotalMilliseconds:0%} of its link,",
            $"a new replica was ready after {took.TotalSeconds:0} s. Snapshots: {snapshots}."
        );
    }
}
