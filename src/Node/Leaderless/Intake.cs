using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>The merge of one record into this node's copy. The copy's writer decides it, so nothing comes between check and write.</summary>
/// <param name="request">The write.</param>
/// <param name="parts">Know which records are too old, and whether the disk is low.</param>
internal sealed class Intake(CopyRequest request, CopyParts parts)
{
    private static readonly CopyAnswer _gone = CopyAnswer.Refuse(CopyRefusal.TableGone);

    /// <summary>The answer, once the copy has written.</summary>
    public CopyAnswer Answer { get; private set; } = _gone;

    /// <summary>The change for the copy.</summary>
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
    /// A low disk takes what leads to room: shorter records, deletes and expired rows. The sweep needs those
    /// everywhere. It also takes what a read must spread, while enough of its reserve is left.
    /// </summary>
    private bool LacksRoom(ReadOnlyMemory<byte> kept, ReadOnlyMemory<byte> merged) =>
        merged.Length >= kept.Length && !merged.Equals(kept) && parts.Options.IsDiskLow()
        && !(request.IsAwaitedByRead && parts.Options.HasRoomForRepairs())
        && CopyRecord.TryRead(merged)?.Versions.Any(version => Tombstones.IsLive(version, parts.Clock.Now)) != false;
}
