using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Replicas;

/// <summary>Reads the sessions' rows at the other levels, and lets no node pass a read on to the leader.</summary>
internal sealed class ReplicaReader(ClientWorld world, Random chance, RotatingKey keys)
    : Client(world, chance, Workload.Session)
{
    private static readonly (string, string) _here = ("Raft-Fallback", "fail");

    /// <inheritdoc/>
    protected override Task StepAsync(CancellationToken stop) =>
        Chance.Next(3) switch
        {
            0 => ReadAsync(keys.Key, Consistency.Linearizable, _here),
            1 => ReadAsync(keys.Key, Consistency.Bounded, _here, ("Raft-Max-Staleness", $"{StalenessCheck.MaxMs}ms")),
            _ => ReadAsync(keys.Key, Consistency.Local, _here),
        };
}
