using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// A partition that a pass of <see cref="TombstoneSweep"/> is sweeping, as it was when the pass reached it.
/// </summary>
/// <param name="Members">The members at the start of the pass.</param>
/// <param name="Partition">The partition's id.</param>
/// <param name="ReplicaSet">The nodes that store it.</param>
/// <param name="RejectsRequests">
/// Whether its table rejects requests on this node, as it does until a restore has loaded its rows.
/// </param>
internal sealed record SweptPartition(ReplicaNodes Members, long Partition, ReplicaSet ReplicaSet, bool RejectsRequests)
{
    /// <summary>Keeps small changes of the two counters in a fingerprint from cancelling each other out.</summary>
    private const int ConfigurationShift = 24;

    /// <summary>Whether this node is the one that removes a tombstone from all replicas.</summary>
    public bool IsResponsibleFor(StoredReplicaRow row)
    {
        if (ReplicaSet.IsPlaced)
        {
            // The first owner sweeps all of a placed partition. It waits while the partition moves, and while its table
            // rejects requests.
            return ReplicaSet is { LocalIndex: 0, IsMoving: false } && !RejectsRequests;
        }

        // All voters store this table. The hash of a key picks one of them, which spreads the work.
        return ReplicaRecord.HashOf(row.StorageKey) % (ulong)ReplicaSet.Nodes.Length == (ulong)ReplicaSet.LocalIndex;
    }

    /// <summary>
    /// The hash by which the next pass recognizes a tombstone. A tombstone is removed only if two passes in a row find
    /// it on all replicas. For a placed partition, the hash also covers the versions of the owners and of the members,
    /// so that the two passes start over when either changes.
    /// </summary>
    public ulong FingerprintOf(StoredReplicaRow row) =>
        ReplicaPage.HashOf(row)
        ^ (ReplicaSet.IsPlaced ? (ulong)(ReplicaSet.Version ^ (Members.Configuration << ConfigurationShift)) : 0);
}
