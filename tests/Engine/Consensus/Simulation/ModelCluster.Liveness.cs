using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus.Simulation;

internal sealed partial class ModelCluster
{
    /// <summary>
    /// Runs a seed in which syncs take 1 ms to 2 s. The cluster starts on such disks, or they turn slow shortly before
    /// the leader is killed or frozen. Any minority may be lost.
    /// </summary>
    /// <returns>How many terms pass until a new leader has committed.</returns>
    public static async Task<(History History, long Terms)> RunWithSlowDisksAsync(int seed)
    {
        var random = new Random(seed);
        var cluster = new ModelCluster(random.Next(2) == 0 ? 3 : 5, FailoverMode.Automatic, random);
        var (nodes, isColdStart) = (cluster._nodes, random.Next(3) == 0);
        cluster.Network.IsRough = false;
        if (!isColdStart)
        {
            await cluster.RequireCommitAsync(nodes);
            await cluster.PassAsync(6 + random.NextDouble());
        }

        foreach (var (node, syncTime) in nodes.Zip(DrawSyncTimes(nodes.Length, random)))
        {
            cluster.History.Note($"a sync of {cluster.Names[node.Number]} takes {syncTime.TotalMilliseconds:0} ms");
            node.Disk.Slow(syncTime);
        }

        await cluster.PassAsync(isColdStart ? 0 : random.Next(2) * random.NextDouble() * 10);
        var losses = random.Next(isColdStart ? 0 : 1, (nodes.Length / 2) + 1);

        // A new cluster needs all its voters.
        var isNew = isColdStart && !nodes.Any(node => node.IsWhole);
        var lost = nodes.OrderBy(node => node.Leads ? -1 : random.Next()).Take(isNew ? 0 : losses).ToArray();
        foreach (var node in lost)
        {
            node.IsFrozen = random.Next(2) == 0;
            cluster.History.Note($"{(node.IsFrozen ? "freezes" : "kills")} {cluster.Names[node.Number]}");
            if (!node.IsFrozen)
            {
                cluster.Kill(node.Number);
            }
        }

        ModelNode[] rest = [.. nodes.Except(lost)];
        var before = rest.Max(node => node.Term);
        await cluster.RequireCommitAsync(rest);
        return (cluster.History, rest.Max(node => node.Term) - before);
    }

    /// <summary>Freezes the leader of three, and returns the time from its last heartbeat to the next term.</summary>
    public static async Task<TimeSpan> FreezeLeaderAsync(int seed)
    {
        var cluster = new ModelCluster(3, FailoverMode.Automatic, new Random(seed));
        cluster.Network.IsRough = false;
        await cluster.RequireCommitAsync(cluster._nodes);
        await cluster.PassAsync(6 + cluster.Random.NextDouble());
        var (leader, since) = (cluster._nodes.Single(node => node.Leads), cluster.Now);

        // The first in rank gets the last entry, and the other follower the last heartbeat. So each rejects the other.
        var behind = cluster._nodes[(leader.Number + 2) % 3];
        cluster.Network.Cut(leader.Number, behind.Number);
        cluster.After(Timeout * 1.3, behind, behind.HearLeader);
        await cluster.PassAsync(1);
        leader.IsFrozen = true;
        while (cluster._nodes.All(node => node.Term == leader.Term) && cluster.Now - since < Timeout * 10)
        {
            await cluster.PassAsync(0.05);
        }

        return cluster.Now - since - (Timeout * 1.3);
    }

    /// <summary>
    /// Freezes the voter that a candidate needs, as the old leader returns with a longer log. Returns the time until a
    /// leader commits.
    /// </summary>
    public static async Task<TimeSpan> FreezeVoterAsync(int seed)
    {
        var cluster = new ModelCluster(3, FailoverMode.Automatic, new Random(seed));
        cluster.Network.IsRough = false;
        await cluster.RequireCommitAsync(cluster._nodes);
        await cluster.PassAsync(6 + cluster.Random.NextDouble());
        var leader = cluster._nodes.Single(node => node.Leads);
        ModelNode[] rest = [.. cluster._nodes.Except([leader])];
        foreach (var node in rest)
        {
            node.Disk.Slow(Timeout / 20);
            cluster.Network.Cut(leader.Number, node.Number);
        }

        var term = leader.Term;
        while (rest.All(node => node.Term == term))
        {
            await cluster.PassAsync(0.01);
        }

        var (voter, since) = (rest.Single(node => node.Term == term), cluster.Now);
        voter.IsFrozen = true;
        cluster.Network.Heal([0, 1, 2]);
        await cluster.RequireCommitAsync([.. cluster._nodes.Except([voter])]);
        return cluster.Now - since;
    }

    /// <summary>Equal times, any times, times of any magnitude, or the extremes.</summary>
    private static TimeSpan[] DrawSyncTimes(int nodes, Random random)
    {
        var (kind, common) = (random.Next(4), random.Next(1, 2001));
        double Draw() =>
            kind switch
            {
                0 => common,
                1 => random.Next(1, 2001),
                2 => Math.Pow(2000, random.NextDouble()),
                _ => random.Next(2) == 0 ? 1 : 2000,
            };
        return [.. Enumerable.Range(0, nodes).Select(_ => TimeSpan.FromMilliseconds(Draw()))];
    }

    private async Task RequireCommitAsync(ModelNode[] nodes)
    {
        bool HasCommit() => nodes.Any(node => node.LeadsWithCommit && nodes.All(other => other.Term <= node.Term));
        for (var timeouts = 0; timeouts < 120 && !HasCommit(); timeouts++)
        {
            await PassAsync(1);
        }

        History.Require(HasCommit(), "no leader commits");
    }
}
