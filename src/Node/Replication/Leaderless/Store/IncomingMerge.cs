using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Merges one incoming record into this node's replica, or rejects it because it is outdated or the disk is low. The
/// decision runs on the replica's writer, so nothing can come between the check and the write.
/// </summary>
/// <param name="request">The write.</param>
/// <param name="services">Tells which records are outdated, and whether the disk is low.</param>
internal sealed class IncomingMerge(ReplicaRequest request, LeaderlessServices services)
{
    /// <summary>The response if the change never runs, because the replica no longer stores the table.</summary>
    private static readonly ReplicaResponse _tableDropped = ReplicaResponse.Reject(ReplicaRejection.TableDropped);

    /// <summary>The response, which is valid once the write has run.</summary>
    public ReplicaResponse Response { get; private set; } = _tableDropped;

    /// <summary>The change to pass to the replica.</summary>
    public ReplicaWrite Write => new(request.StorageKey, Merge);

    /// <summary>Returns the record to store. A rejection returns the stored one, which changes nothing.</summary>
    private ReadOnlyMemory<byte> Merge(ReadOnlyMemory<byte> stored)
    {
        var merged = ReplicaRecord.Merge(stored, request.Record);
        if (services.Gossip.IsOutdated(request.Generation))
        {
            // The request names the generation (the counter of tombstone sweeps) in which its record was read. That is
            // so long ago that a tombstone which covers the record may be forgotten, and the row would return.
            Response = ReplicaResponse.Reject(ReplicaRejection.Outdated);
            return stored;
        }

        if (LacksDiskSpace(stored, merged))
        {
            Response = ReplicaResponse.Reject(ReplicaRejection.DiskLow);
            return stored;
        }

        Response = ReplicaResponse.Stored;
        return merged;
    }

    /// <summary>
    /// Whether a low disk must reject the merge. It still accepts what frees space: shorter records, deletes and
    /// expired rows. The tombstone sweep needs those on every replica. It also accepts the repairs that reads wait for,
    /// while enough of its reserve is left.
    /// </summary>
    private bool LacksDiskSpace(ReadOnlyMemory<byte> stored, ReadOnlyMemory<byte> merged)
    {
        if (merged.Length < stored.Length || merged.Equals(stored) || !services.Options.IsDiskLow())
        {
            return false;
        }

        if (request.IsAwaitedByRead && services.Options.HasSpaceForRepairs())
        {
            return false;
        }

        // Only a row with a live version is rejected. One that can't be read counts as live.
        var row = ReplicaRecord.TryRead(merged);
        return row is null || row.Versions.Any(version => Tombstones.IsLive(version, services.Clock.Now));
    }
}
