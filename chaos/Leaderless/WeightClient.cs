using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Leaderless;

/// <summary>Gives one member after another a new weight, so that partitions move during every fault.</summary>
internal sealed class WeightClient : CopyClient
{
    private static readonly int[] _weights = [0, 50, 100, 300];

    private readonly ClientWorld _world;

    /// <summary>Creates one.</summary>
    public WeightClient(ClientWorld world, Random chance)
        : base(world, chance, Workload.Copied) => _world = world;

    /// <inheritdoc/>
    protected override int MostRest => 4000 / _world.Rest;

    /// <inheritdoc/>
    protected override async Task StepAsync(CancellationToken stop)
    {
        var nodes = _world.Nodes;
        var (asked, member) = (nodes[Chance.Next(nodes.Count)], nodes[Chance.Next(nodes.Count)]);

        // Any weight will do, so the outcome does not matter.
        await PlacementCalls.SetWeightAsync(asked, member.Id, _weights[Chance.Next(_weights.Length)]);
    }
}
