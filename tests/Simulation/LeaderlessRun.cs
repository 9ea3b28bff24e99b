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
        // Every fourth run has many moves in the place of changes of the members.
        var (voters, movesOften) = (world.Pick<int>([3, 3, 3, 4, 5]), world.Seed % 4 == 3);
        cluster.MinCopies = movesOften && world.Chance(0.5) ? 1 : 2;
        var room = SimulatedCluster.MaxMembers - voters;
        await cluster.StartAsync(voters, learners: movesOften ? room : world.Random.Next(room + 1));
        for (var at = 0; at < TableCount; at++)
        {
            var promise = world.Pick([Promise.Majority, Promise.Majority, Promise.WriteAll, Promise.Sloppy]);
            var table = new SimulatedTable($"t{at}", promise, keepsVersions: world.Chance(0.3), cluster.MaxSkew)
            {
                Copies = world.Pick<int>(movesOften ? [2, 3, 3] : [0, 0, 2, 3, 3]),
            };
            await cluster.CreateAsync(cluster.Log.Leader!, table);
            cluster.Tables.Add(table);
        }

        await cluster.SettleAsync();
        var operators = new Operators(cluster, world);
        world.Start(movesOften ? operators.MoveOftenAsync : operators.RunAsync);
        for (var client = 0; client < ClientCount; client++)
        {
            world.Start(clients.RunAsync);
        }

        await new Faults(cluster, world, clients, operators).RunAsync(_faultTime, movesOften);
        await cluster.SettleAsync();
        await clients.AuditAsync();
        await cluster.SettleAsync(forgets: true);
        await clients.AuditAsync();
    }
}
