using RaftCluster.Tests.Simulation.Sites;

namespace RaftCluster.Tests.Simulation.Features;

/// <summary>Injects faults into a single cluster, and between it and its clients.</summary>
internal sealed class ClusterFaults(LinkedSites sites, World world)
{
    /// <summary>Injects faults for some time. It uses only some kinds, so that those meet more often.</summary>
    public async Task RunAsync(TimeSpan time)
    {
        var nodes = new NodeFaults(sites);
        Action<SiteNode, TimeSpan>[] all =
        [
            nodes.CutNode,
            nodes.Delay,
            nodes.Kill,
            nodes.KillSite,
            nodes.Pause,
            nodes.Lag,
            NodeFaults.Elect,
            nodes.Compact,
            CutClients,
            DelayClients,
        ];
        var kinds = Array.FindAll(all, _ => world.Chance(0.6));
        for (var end = world.Now + time; world.Now < end; )
        {
            await world.DelayAsync(300, 6000);
            if (kinds.Length > 0)
            {
                var (fault, node, lasts) = (world.Pick(kinds), PickNode(), world.Between(200, 10_000));
                world.Note($"{fault.Method.Name} at {node} until {World.Show(world.Now + lasts)}");
                fault(node, lasts);
            }
        }
    }

    /// <summary>Prefers the leader, which has the times of leases and the rooms.</summary>
    private SiteNode PickNode() =>
        world.Chance(0.5) && sites.Nodes.Find(node => node.Process is { Consensus.LedTerm: > 0 }) is { } leader
            ? leader
            : world.Pick(sites.Nodes);

    /// <summary>Cuts either the requests to a node, or its responses.</summary>
    private void CutClients(SiteNode node, TimeSpan time)
    {
        if (world.Chance(0.5))
        {
            sites.Network.Cut(sites, node, time);
        }
        else
        {
            sites.Network.Cut(node, sites, time);
        }
    }

    private void DelayClients(SiteNode node, TimeSpan time) =>
        sites.Network.Slow(sites, node, time, maxMs: world.Pick<double>([200, 3000, 10_000]));
}
