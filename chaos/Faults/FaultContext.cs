using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Network;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Faults;

/// <summary>
/// What a fault works with: the nodes, the network, the journal, and the claims that keep faults from using the same
/// node.
/// </summary>
internal sealed class FaultContext
{
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(5);

    private readonly HashSet<string> _claimed = [];
    private int _activeFaults;

    /// <summary>The node's program.</summary>
    public required NodeProgram Program { get; init; }

    /// <summary>The nodes.</summary>
    public required NodeGroup Group { get; init; }

    /// <summary>The network paths between them.</summary>
    public required NodeNetwork Network { get; init; }

    /// <summary>The history so far.</summary>
    public required Journal Journal { get; init; }

    /// <summary>What clients share; a fault may need one of its own.</summary>
    public required ClientWorld World { get; init; }

    /// <summary>Reports a violation that the history does not show.</summary>
    public required Action<Violation> Violate { get; init; }

    /// <summary>Where files go.</summary>
    public required string Folder { get; init; }

    /// <summary>Ends the fault phase. Active faults are then healed.</summary>
    public required CancellationToken Stop { get; init; }

    /// <summary>
    /// The node that had bits flipped; null if there is none yet. It may detect the damage and exit at any time.
    /// </summary>
    public NodeProcess? Rotten { get; set; }

    /// <summary>What the user's long election timeout adds to each wait for an election or a stalled disk.</summary>
    public TimeSpan ExtraTime { get; set; }

    /// <summary>The nodes.</summary>
    public IReadOnlyList<NodeProcess> Nodes => Group.Nodes;

    /// <summary>How many make a majority.</summary>
    public int Majority => (Nodes.Count / 2) + 1;

    /// <summary>Whether any client has used a table without a leader.</summary>
    public bool UsesLeaderless => Journal.Records.Any(record => record is Operation { IsLeaderless: true });

    public int ActiveFaults => Volatile.Read(ref _activeFaults);

    /// <summary>Runs a fault, and counts it in <see cref="ActiveFaults"/> meanwhile.</summary>
    public async Task RunAsync(Fault fault, Random chance, TimeSpan hold, FaultReport report)
    {
        Interlocked.Increment(ref _activeFaults);
        try
        {
            await fault.RunAsync(this, chance, hold, report);
        }
        finally
        {
            Interlocked.Decrement(ref _activeFaults);
        }
    }

    /// <summary>The leader, according to the nodes; null when there is none.</summary>
    public async Task<NodeProcess?> LeaderAsync()
    {
        var views = await Task.WhenAll(
            Nodes
                .Where(node => node.IsUp)
                .Select(async node => (Node: node, View: await NodeView.OfAsync(node, NodeView.Short)))
        );
        return views.Where(each => each.View?.Role == "leader").OrderBy(each => each.View!.Term).LastOrDefault().Node;
    }

    /// <summary>The leader, after waiting a few seconds for one if necessary; null when there is none.</summary>
    public Task<NodeProcess?> AwaitLeaderAsync() => Until.HasAsync(_timeLimit, LeaderAsync, CancellationToken.None);

    /// <summary>Claims nodes, so that no two faults stop and start the same one.</summary>
    /// <returns>An object that releases the claim; null if a node is already claimed.</returns>
    public IDisposable? Claim(params IEnumerable<NodeProcess> nodes)
    {
        var ids = nodes.Select(node => node.Id).ToList();
        lock (_claimed)
        {
            if (ids.Exists(_claimed.Contains))
            {
                return null;
            }

            _claimed.UnionWith(ids);
            return new Release(this, ids);
        }
    }

    /// <summary>The unclaimed nodes.</summary>
    /// <remarks><c>IsUp</c> can wait for the handler of a node's exit, so it must run outside the lock.</remarks>
    public IReadOnlyList<NodeProcess> Free() => [.. Nodes.Where(node => node.IsUp && !IsClaimed(node))];

    /// <summary>Waits while a fault stays active. It returns at once when the fault phase ends.</summary>
    public Task HoldAsync(TimeSpan time) => Until.PassedAsync(time, Stop);

    /// <summary>Whether the node is claimed, and so may be down on purpose.</summary>
    public bool IsClaimed(NodeProcess node)
    {
        lock (_claimed)
        {
            return _claimed.Contains(node.Id);
        }
    }

    private sealed class Release(FaultContext context, List<string> ids) : IDisposable
    {
        public void Dispose()
        {
            lock (context._claimed)
            {
                context._claimed.ExceptWith(ids);
            }
        }
    }
}
