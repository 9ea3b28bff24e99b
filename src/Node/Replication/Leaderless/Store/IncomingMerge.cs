using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Merges one incoming record into this node's replica, or rejects it because it is outdated or the disk is low. The
/// decision runs on the replica's writer, so nothing can come between the check and the write.
/// </summary>
/// <param name="request">The write.</param>
/// <param name="services">Tells which records are outdated, and whether the disk is low.</param>
internal sealed class IncomingMerge(CopyRequest request, CopyParts services)
{
    private static readonly CopyAnswer _gone = CopyAnswer.Reject(ReplicaRejection.TableGone);

    /// <summary>The response, which is valid once the write has run.</summary>
    public CopyAnswer Response { get; private set; } = _gone;

    /// <summary>The change to pass to the replica.</summary>
    public CopyWrite Write => new(request.StorageKey, Merge);

    private ReadOnlyMemory<byte> Merge(ReadOnlyMemory<byte> stored)
    {
        var merged = ReplicaRecord.Merge(stored, request.Record);
        Response =
            services.Gossip.IsOutdated(request.Generation) ? CopyAnswer.Reject(ReplicaRejection.Past)
            : LacksDiskSpace(stored, merged) ? CopyAnswer.Reject(ReplicaRejection.DiskLow)
            : CopyAnswer.Kept;
        return Response.IsDone ? merged : stored;
    }

    /// <summary>
    /// A low disk still accepts what frees space: shorter records, deletes and expired rows. The sweep needs those on
    /// every replica. It also accepts read repairs, while enough of its reserve is left.
    /// </summary>
    private bool LacksDiskSpace(ReadOnlyMemory<byte> stored, ReadOnlyMemory<byte> merged) =>
        merged.Length >= stored.Length
        && !merged.Equals(stored)
        && services.Options.IsDiskLow()
        && !(request.IsAwaitedByRead && services.Options.HasSpaceForRepairs())
        && ReplicaRecord.TryRead(merged)?.Versions.Any(version => Tombstones.IsLive(version, services.Clock.Now))
            != false;
}
