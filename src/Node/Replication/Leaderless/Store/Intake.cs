using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Merges one incoming record into this node's replica, or rejects it because it is outdated or the disk is low. The
/// decision runs on the replica's writer, so nothing can come between the check and the write.
/// </summary>
/// <param name="request">The write.</param>
/// <param name="parts">Tells which records are outdated, and whether the disk is low.</param>
internal sealed class Intake(CopyRequest request, CopyParts parts)
{
    private static readonly CopyAnswer _gone = CopyAnswer.Refuse(CopyRefusal.TableGone);

    /// <summary>The response, which is valid once the write has run.</summary>
    public CopyAnswer Answer { get; private set; } = _gone;

    /// <summary>The change to pass to the replica.</summary>
    public CopyWrite Write => new(request.Place, Merge);

    private ReadOnlyMemory<byte> Merge(ReadOnlyMemory<byte> kept)
    {
        var merged = CopyRecord.Merge(kept, request.Record);
        Answer = parts.Gossip.IsPast(request.Generation) ? CopyAnswer.Refuse(CopyRefusal.Past)
            : LacksRoom(kept, merged) ? CopyAnswer.Refuse(CopyRefusal.DiskLow)
            : CopyAnswer.Kept;
        return Answer.IsDone ? merged : kept;
    }

    /// <summary>
    /// A low disk still accepts what frees space: shorter records, deletes and expired rows. The sweep needs those on
    /// every replica. It also accepts read repairs, while enough of its reserve is left.
    /// </summary>
    private bool LacksRoom(ReadOnlyMemory<byte> kept, ReadOnlyMemory<byte> merged) =>
        merged.Length >= kept.Length && !merged.Equals(kept) && parts.Options.IsDiskLow()
        && !(request.IsAwaitedByRead && parts.Options.HasRoomForRepairs())
        && CopyRecord.TryRead(merged)?.Versions.Any(version => Tombstones.IsLive(version, parts.Clock.Now)) != false;
}
