namespace RaftCluster.Tests.Simulation;

/// <summary>
/// The kind of activity that a run concentrates on. If every run had all kinds of faults, they would block most moves,
/// membership changes and repairs, and so a fault would rarely happen during one of those.
/// </summary>
internal enum Focus
{
    /// <summary>Any tables, changes and faults.</summary>
    Mixed,

    /// <summary>Partitions move all the time, and faults hit the nodes of a move.</summary>
    Moves,

    /// <summary>Members come and go, while leaders change and disks are lost.</summary>
    Members,

    /// <summary>Long cuts leave strays, while sweeps follow each other quickly.</summary>
    Repairs,
}

/// <summary>One run of tables without a leader. The seed draws the cluster, the tables and all that happens.</summary>
internal static class LeaderlessRun
{
    private static readonly TimeSpan _faultTime = TimeSpan.FromSeconds(60);

    /// <returns>How many writes were acknowledged.</returns>
    public static async Task<int> RunAsync(World world)
    {
        // They take turns, so that a few seeds cover all.
        var focuses = Enum.GetValues<Focus>();
        var focus = focuses[world.Seed % focuses.Length];
        var compareEvery = focus == Focus.Repairs ? world.Between(1000, 3000) : world.Between(2000, 15_000);
        using var cluster = new SimulatedCluster(world, compareEvery);
        var clients = new Clients(cluster, world);
        world.Note($"the focus is {focus}");
        await world.RunAsync(() => PlayAsync(world, focus, cluster, clients));
        return clients.Written;
    }

    private static async Task PlayAsync(World world, Focus focus, SimulatedCluster cluster, Clients clients)
    {
        var voters = focus is Focus.Members or Focus.Repairs ? 3 : world.Pick<int>([3, 3, 3, 4, 5]);

        // A member that joins after the tables were made begins with another folder than the first members.
        var joinsLater = focus == Focus.Repairs;
        var room = SimulatedCluster.MaxMembers - voters - (joinsLater ? 1 : 0);
        cluster.MinCopies = focus == Focus.Moves && world.Chance(0.5) ? 1 : 2;

        // Moves and strays need members that do not own a partition.
        var isOfPlacement = focus is Focus.Moves or Focus.Repairs;
        await cluster.StartAsync(voters, learners: isOfPlacement ? room : world.Random.Next(room + 1));
        var areAllPlaced = isOfPlacement || world.Chance(0.3);
        for (var count = world.Random.Next(2, 5); cluster.Tables.Count < count; )
        {
            var table = DrawTable(world, focus, cluster, isPlaced: areAllPlaced || world.Chance(0.5));
            await cluster.CreateAsync(cluster.Log.Leader!, table);
            cluster.Tables.Add(table);
        }

        await cluster.SettleAsync();
        var operators = new Operators(cluster, world);
        if (joinsLater)
        {
            await operators.JoinAsync();
            await cluster.SettleAsync();
        }

        world.Start(() => operators.RunAsync(focus));
        world.Start(cluster.Quorums.WatchAsync);
        world.Start(clients.RunAsync);
        await new Faults(cluster, world, clients, operators).RunAsync(_faultTime, focus);
        await cluster.SettleAsync();
        await clients.AuditAsync();
        await cluster.SettleAsync(forgets: true);
        await clients.AuditAsync();
    }

    private static SimulatedTable DrawTable(World world, Focus focus, SimulatedCluster cluster, bool isPlaced)
    {
        Promise[] promises = focus switch
        {
            // A voter that is demoted while unreachable keeps its writes with w=1 from all reads, until it is back.
            _ when !isPlaced => [Promise.Majority, Promise.Majority, Promise.WriteAll, Promise.Sloppy],
            Focus.Moves => [Promise.Majority, Promise.WriteAll, Promise.ReadAll],
            Focus.Repairs => [Promise.Majority, Promise.WriteAll, Promise.Sloppy, Promise.Sloppy],
            _ => Enum.GetValues<Promise>(),
        };
        return new SimulatedTable(
            $"t{cluster.Tables.Count}",
            world.Pick(promises),
            keepsVersions: world.Chance(0.5),
            cluster.MaxSkew
        )
        {
            Copies = isPlaced ? world.Pick<int>([2, 3]) : 0,
        };
    }
}
