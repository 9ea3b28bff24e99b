using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Space;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>The settings of a node's tables without a leader.</summary>
internal sealed record LeaderlessOptions(string Node, string Data)
{
    /// <summary>
    /// A disk is low when its free space is below the configured reserve. Repairs that a read waits for may still use
    /// that reserve, but must leave half of it, or this many bytes if that is less, for deletes and the log.
    /// </summary>
    private const long MaxProtectedReserve = 256 << 20;

    /// <summary>The cluster's id. A recovered cluster has a new one, and other members.</summary>
    public ulong ClusterId { get; init; }

    /// <summary>The number of the cluster's history. A restore or a recovery starts the next one.</summary>
    public int Epoch { get; init; } = 1;

    /// <summary>
    /// This node's zone (a group of nodes that may fail together), unless the Raft log already has one for it; null for
    /// a zone of its own.
    /// </summary>
    public string? Zone { get; init; }

    /// <summary>This node's relative share of the partitions, until the Raft log has one for it.</summary>
    public int Weight { get; init; } = MemberPlacement.DefaultWeight;

    /// <summary>Whether this node is a read replica. Sweeps don't reach one, so it must never store a row.</summary>
    public bool StoresNoRows { get; init; }

    /// <summary>How many bytes per second this node transfers when partitions move.</summary>
    public long MoveRate { get; init; } = 32 << 20;

    /// <summary>Proposes changes of the partitions' owners to the Raft log; null where this node never leads.</summary>
    public IPlacementLog? Log { get; init; }

    /// <summary>
    /// Waits until this node has applied all that is committed, and returns whether it has. With null, the node does
    /// not look for tables in its folder that a recovery has lost (<c>LostTables</c>).
    /// </summary>
    public Func<CancellationToken, Task<bool>>? CatchUp { get; init; }

    /// <summary>
    /// How often replicas are compared, and how long all must have had a tombstone before it is forgotten.
    /// </summary>
    public TimeSpan CompareEvery { get; init; } = TimeSpan.FromHours(1);

    /// <summary>How many bytes per second all background comparisons may read together.</summary>
    public long CompareRate { get; init; } = 32 << 20;

    public TimeSpan MaxClockSkew { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The memory budget for the large records of running requests.</summary>
    public MemoryBudget RecordMemory { get; init; } = new NodeBudgets().LeaderlessRecords;

    /// <summary>The budget for requests that wait to be sent to other replicas.</summary>
    public MemoryBudget QueueMemory { get; init; } = new NodeBudgets().ReplicaQueues;

    public Func<bool> IsDiskLow { get; init; } = static () => false;

    /// <summary>Returns why writes are rejected, if the only replica is corrupt.</summary>
    public Func<string?> Corruption { get; init; } = static () => null;

    /// <summary>Whether a low disk still has space for the repairs that reads wait for.</summary>
    public Func<bool> HasSpaceForRepairs { get; init; } = static () => true;

    /// <summary>Ends the node with an exit code and a message.</summary>
    public Action<int, string> Stop { get; init; } = FailStop.Now;

    public Func<long> FreeBytes { get; init; } = static () => long.MaxValue;

    /// <summary>Divides the disk's free space among the stores that share it.</summary>
    public DiskBudget Budget { get; init; } = new();

    /// <summary>The source of random ids, threads and storage, which a simulation replaces.</summary>
    public ReplicaEnvironment Environment { get; init; } = ReplicaEnvironment.Real;

    public static LeaderlessOptions Of(NodeOptions options, string data, NodeSpace? space) =>
        new(options.Node, data)
        {
            ClusterId = options.ClusterId,
            CompareEvery = options.CompareEvery,
            CompareRate = options.CompareRate,
            Zone = options.Zone,
            Weight = options.Weight,
            StoresNoRows = options.Replica,
            MoveRate = options.MoveRate,
            MaxClockSkew = options.MaxClockSkew,
            IsDiskLow = () => space?.GetRecent().IsLow == true,
            // Without a monitor there is no limit. Working is the space that rewriting files needs.
            HasSpaceForRepairs = () =>
                space?.GetRecent() is not { } disk
                || disk.Free > disk.Working + Math.Min(disk.Reserve / 2, MaxProtectedReserve),
            FreeBytes = () => space?.GetRecent().Free ?? long.MaxValue,
            Budget = space?.Budget ?? new DiskBudget(),
        };
}
