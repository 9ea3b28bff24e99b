using RaftCluster.Node.Core.Consistency;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>One cluster among the sites.</summary>
internal sealed class SimulatedSite
{
    public SimulatedSite(string name, LinkedSites sites, TemporaryFolder folder, int? size)
    {
        var world = sites.World;
        Name = name;
        Skew = sites.MaxSkew * world.Random.NextDouble();
        History = new History((ulong)world.Random.NextInt64(), 1);
        Log = new SiteLog(this, sites.Network, world);
        Backups = new SiteBackups(this, world, folder.Sub($"{name}-backups"));
        Nodes =
        [
            .. Enumerable
                .Range(1, size ?? world.Pick<int>([1, 1, 3]))
                .Select(number => new SiteNode(this, $"{name}{number}", folder.Sub($"{name}{number}"))),
        ];
    }

    public string Name { get; }

    /// <summary>How far its clocks are ahead.</summary>
    public TimeSpan Skew { get; }

    /// <summary>A restore changes it, and a set-back does not.</summary>
    public History History { get; set; }

    public SiteLog Log { get; }

    public SiteBackups Backups { get; }

    public List<SiteNode> Nodes { get; }

    /// <summary>A node that has applied the most entries.</summary>
    public SiteNode Foremost => Nodes.MaxBy(node => node.Store.Applied.Index)!;

    /// <summary>Whether it was ever set back or restored.</summary>
    public bool WentBack { get; set; }

    public override string ToString() => Name;
}
