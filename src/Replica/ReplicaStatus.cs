namespace RaftCluster.Replica;

/// <summary>How far a replica has synced.</summary>
/// <param name="PendingWrites">The writes that the cluster has neither applied nor rejected yet.</param>
/// <param name="LastSync">When the device last had all rows of all its scopes; null if it never had.</param>
/// <param name="Error">What the last attempt to upload or download failed with; null if it succeeded.</param>
public sealed record ReplicaStatus(int PendingWrites, DateTimeOffset? LastSync, Exception? Error)
{
    /// <summary>Why the replica waits, in a sentence; null if it does not.</summary>
    public string? WaitReason => Error?.Message;
}
