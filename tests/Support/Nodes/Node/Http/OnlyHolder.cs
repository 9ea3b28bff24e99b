using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Node.Http;

/// <summary>A cluster of one node, which holds the only copy of tables without a leader.</summary>
internal sealed class OnlyHolder(string node) : IReplicaNodes
{
    public ReplicaNodes Current { get; } = new(0, [node], 0);

    public ulong HistoryId { get; set; }

    public long LostUpTo => 0;

    public IReplicaHandler? ReplicaHandler
    {
        set => _ = value;
    }

    public IReplicaLink? LinkTo(string id) => null;
}
