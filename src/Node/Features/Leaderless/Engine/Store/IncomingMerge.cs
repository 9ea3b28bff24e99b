using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Merges one incoming record into this node's replica, or rejects it because it is outdated or the disk is low. The
/// caller queues <see cref="Write"/> at the replica, and reads <see cref="Response"/> once that has completed. The
/// decision runs on the replica's single writer thread, so no other write can come between the check and the change.
/// </summary>
/// <param name="services">Tells which records are outdated, and whether the disk is low.</param>
internal sealed class IncomingMerge(ReplicaRequest request, LeaderlessServices services)
{
    /// <summary>The response if the change never runs, because the replica no longer stores the table.</summary>
    private static readonly ReplicaResponse _tableDropped = ReplicaResponse.Reject(ReplicaRejection.TableDropped);

    /// <summary>The response, which is valid once the write has run.</summary>
    public ReplicaResponse Response { get; private set; } = _tableDropped;

    /// <summary>The change to queue: the replica calls <see cref="Merge"/> with the record of this key.</summary>
    public ReplicaWrite Write => new(request.StorageKey, Merge);

    /// <summary>Returns the record to store. A rejection returns the stored one, which changes nothing.</summary>
    private ReadOnlyMemory<byte> Merge(ReadOnlyMemory<byte> stored)
    {
        ReadOnlyMemory<byte> merged;
        try
        {
            merged = ReplicaRecord.Merge(stored, request.Record);
        }
        catch (Exception failure) when (TaskFailures.IsContained(failure))
        {
            // Repairs would bring these two records to every replica, and end each.
            _ = TaskFailures.Current.Report("merge of a replica's row", OnFailure.Log, failure);
            Response = ReplicaResponse.Reject(ReplicaRejection.NotYet);
            return stored;
        }

        if (services.Gossip.IsOutdated(request.Generation))
        {
            // The generation counts tombstone sweeps. For example, a record is read in generation 4, and delayed. Its
            // row is then deleted, and a later sweep removes the tombstone. Storing it now would bring the row back.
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
    /// Whether the disk is low, and must reject the merge. It still accepts what frees space, or what reads wait for.
    /// </summary>
    private bool LacksDiskSpace(ReadOnlyMemory<byte> stored, ReadOnlyMemory<byte> merged)
    {
        // Equals compares by reference: it is true if the merge has just kept the stored record.
        var needsNoSpace = merged.Length < stored.Length || merged.Equals(stored);
        if (needsNoSpace || !services.Options.IsDiskLow())
        {
            return false;
        }

        // A read that finds this replica stale may have to repair it before it can respond. So that reads keep working,
        // such repairs may use a part of the disk's reserve.
        if (request.IsAwaitedByRead && services.Options.HasSpaceForRepairs())
        {
            return false;
        }

        // A deleted or expired row passes too, because a sweep frees its space only once every replica has it. A record
        // that can't be decoded (null) counts as live.
        var row = ReplicaRecord.TryRead(merged);
        return row is null || row.Versions.Any(version => Tombstones.IsLive(version, services.Clock.Now));
    }
}
