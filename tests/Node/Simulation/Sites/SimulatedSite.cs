using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine.Versions;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Simulation.Sites;

/// <summary>One cluster among the sites.</summary>
internal sealed class SimulatedSite
{
    /// <summary>The id to which it has gone back; null unless it is recovering.</summary>
    private ulong? _staleId;

    private long _recoveredRevision;

    public SimulatedSite(string name, LinkedSites sites, TemporaryFolder folder, int? size)
    {
        var world = sites.World;
        Name = name;
        Skew = sites.MaxSkew * world.Random.NextDouble();
        History = new History((ulong)world.Random.NextInt64(), 1);
        Log = new SiteLog(this, sites.Network, world);
        Positions = new SeenPositions(sites, this);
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

    public SeenPositions Positions { get; }

    /// <summary>Its writes that other sites had when it last went back, until all sites are equal again.</summary>
    public List<(string Table, byte[] Key, Stamp Stamp)> OwedWrites { get; } = [];

    public List<SiteNode> Nodes { get; }

    /// <summary>A node that has applied the most entries.</summary>
    public SiteNode Foremost => Nodes.MaxBy(node => node.Store.Applied.Index)!;

    /// <summary>Whether it was set back or restored, and may still get writes that it has lost.</summary>
    public bool IsRecovering => _staleId is not null;

    /// <summary>How many of its comparisons may still report rows that differed during a recovery.</summary>
    public int ExcusedComparisons { get; set; }

    /// <summary>Whether a revision may have brought back writes that it had lost.</summary>
    public bool MayBeOfRecovery(long revision) => IsRecovering || revision <= _recoveredRevision;

    /// <summary>Notes that its nodes have just got an earlier state.</summary>
    public void BeginRecovery()
    {
        using var rows = Foremost.Store.Read();
        _staleId = OwnSite.Read(rows)!.Id;
    }

    /// <summary>
    /// Ends a recovery while all sites are equal, if it has a new id. Without one it may yet learn of its rollback,
    /// because rows also travel by a third site.
    /// </summary>
    public bool TryEndRecovery()
    {
        using var rows = Foremost.Store.Read();
        if (!IsRecovering || OwnSite.Read(rows)!.Id == _staleId)
        {
            return false;
        }

        (_staleId, _recoveredRevision) = (null, rows.Position.Revision);
        return true;
    }

    public override string ToString() => Name;
}
