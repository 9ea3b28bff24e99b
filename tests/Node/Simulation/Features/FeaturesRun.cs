using RaftCluster.Tests.Simulation.Sites;

namespace RaftCluster.Tests.Simulation.Features;

/// <summary>One run of leases and documents in a single cluster. The seed draws all that happens.</summary>
internal static class FeaturesRun
{
    private const int LeaseClientCount = 6;

    /// <summary>Each round injects faults, ends them, and waits for what must then follow.</summary>
    private const int Rounds = 2;

    private static readonly TimeSpan _faultTime = TimeSpan.FromSeconds(30);

    /// <returns>How many writes were acknowledged.</returns>
    public static async Task<int> RunAsync(World world)
    {
        using var sites = new LinkedSites(world, singleCluster: world.Pick<int>([3, 3, 3, 5]));
        var cluster = sites.All[0];
        var history = new LeaseHistory(world);
        var clients = new LeaseClients(sites, history, world);
        using var editors = new Editors(sites, world);
        cluster.Nodes.ForEach(node => node.Skew = sites.MaxSkew * world.Random.NextDouble());
        cluster.Log.Applied = (_, _, node, revisionBefore) =>
        {
            using var rows = node.Store.Read();
            history.NoteApplied(rows, revisionBefore);
            editors.NoteApplied(rows, revisionBefore);
        };
        await world.RunAsync(() => PlayAsync(sites, history, clients, editors));
        Console.WriteLine($"{history.Expired} leases expired, {history.Grants} locks granted, {editors.Folds} folds");
        return clients.Written + editors.Saved;
    }

    private static async Task PlayAsync(LinkedSites sites, LeaseHistory history, LeaseClients clients, Editors editors)
    {
        var world = sites.World;
        sites.Beat();
        await editors.StartAsync();
        for (var client = 0; client < LeaseClientCount; client++)
        {
            world.Start(() => sites.RepeatAsync(1000, clients.HoldOneAsync));
        }

        var faults = new ClusterFaults(sites, world);
        for (var round = 0; round < Rounds; round++)
        {
            sites.IsQuiet = false;
            await faults.RunAsync(_faultTime);
            await sites.HealAsync();
            await Task.WhenAll(history.WaitForEndsAsync(), editors.ConvergeAsync());
        }
    }
}
