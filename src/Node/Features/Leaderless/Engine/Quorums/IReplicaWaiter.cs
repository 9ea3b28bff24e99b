namespace RaftCluster.Node.Features.Leaderless;

/// <summary>Receives the responses of replicas. Its methods are called on any thread, and must not block.</summary>
internal interface IReplicaWaiter
{
    /// <summary>Receives a replica's response; null when none will come.</summary>
    void OnResponse(int replicaIndex, ReplicaResponse? response);

    /// <summary>Reports that a replica is slow, or seems down. Its response may still come.</summary>
    void OnDelay(int replicaIndex, bool isDown);
}
