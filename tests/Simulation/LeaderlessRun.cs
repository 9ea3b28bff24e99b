namespace RaftCluster.Tests.Simulation;

/// <summary>One run of tables without a leader. The seed draws the cluster, the tables and all that happens.</summary>
internal static class LeaderlessRun
{
    private const int TableCount = 3;
    private const int ClientCount = 5;

    private static readonly TimeSpan _faultTime = TimeSpan.FromSeconds(90);

    /// <returns>How many writes were acknowledged.</returns>
    public static async Task<int> RunAsync(World world)
    {
        using var cluster = new SimulatedCluster(world);
        var clients = new Clients(cluster, world);
        await world.RunAsync(() => PlayAsync(world, cluster, clients));
        return clients.Written;
    }

    private static async Task PlayAsync(World world, SimulatedCluster cluster, Clients clients)
    {
        var voters = world.Pick<int>([3, 3, 3, 4, 5]);
        await cluster.StartAsync(voters, learners: world.Random.Next(SimulatedCluster.MaxMembers - voters + 1));
        for (var at = 0; at < TableCount; at++)
        {
            var promise = world.Pick([Promise.Majority, Promise.Majority, Promise.WriteAll, Promise.Sloppy]);
            var table = new SimulatedTable($"t{at}", promise, keepsVersions: world.Chance(0.3), cluster.MaxSkew)
            {
                Copies = world.Pick<int>([0, 0, 2, 3, 3]),
            };
            await cluster.CreateAsync(cluster.Log.Leader!, table);
            cluster.Tables.Add(table);
        }

        await cluster.SettleAsync();
        var operators = new Operators(cluster, world);
        world.Start(operators.RunAsync);
        for (var client = 0; client < ClientCount; client++)
        {
            world.Start(clients.RunAsync);
        }

        await new Faults(cluster, world, clients, operators).RunAsync(_faultTime);
        await cluster.SettleAsync();
        await clients.AuditAsync();
        await cluster.SettleAsync(forgets: true);
        await clients.AuditAsync();
    }
}
