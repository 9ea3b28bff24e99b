using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// A partition as <see cref="TombstoneSweep"/> found it in its current pass. The sweep removes the tombstones of
/// deleted rows from all replicas. This decides which node does that for a row, and how the next pass recognizes a
/// tombstone. A placed table has many partitions, each stored by some members (its owners). Any other table is one
/// partition, which all voters store.
/// </summary>
/// <param name="RejectsRequests">
/// Whether its table rejects requests on this node, as it does until a restore has loaded its rows.
/// </param>
internal sealed record SweptPartition(ReplicaNodes Members, long Partition, ReplicaSet ReplicaSet, bool RejectsRequests)
{
    /// <summary>
    /// A fingerprint combines two version numbers by XOR. One is shifted, or equal changes of both would cancel out.
    /// </summary>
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
    /// because a new owner or member may have an old copy of the row. After such a change, the hash differs, and two
    /// more passes are needed.
    /// </summary>
    public ulong FingerprintOf(StoredReplicaRow row) =>
        ReplicaPage.HashOf(row)
        ^ (ReplicaSet.IsPlaced ? (ulong)(ReplicaSet.Version ^ (Members.Configuration << ConfigurationShift)) : 0);
}
