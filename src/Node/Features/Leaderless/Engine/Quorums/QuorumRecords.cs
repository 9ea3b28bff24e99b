using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// The result of the read phase for one row: the record of each replica that responded, and their merge. A read
/// returns the merge, and repairs the replicas that lack it. A write builds its new record on it.
/// </summary>
internal sealed class QuorumRecords
{
    private readonly ReadOnlyMemory<byte>?[] _records;

    // Bit i is set if the replica with index i has responded.
    private readonly ulong _respondedMask;

    /// <summary>Merges the records.</summary>
    /// <param name="records">
    /// The records by replica index: empty for a replica that lacks the row, and null for one that has not responded.
    /// </param>
    public QuorumRecords(Quorum quorum, ReadPoint readAt, ReadOnlyMemory<byte>?[] records)
    {
        Quorum = quorum;
        ReadAt = readAt;
        _records = records;
        var responded = 0ul;
        for (var replicaIndex = 0; replicaIndex < records.Length; replicaIndex++)
        {
            responded |= records[replicaIndex] is null ? 0 : 1ul << replicaIndex;
            // Merging an empty record changes nothing.
            MergedRecord = ReplicaRecord.Merge(MergedRecord, records[replicaIndex] ?? default);
        }

        Responded = quorum.Count(responded);
        _respondedMask = responded;
    }

    public Quorum Quorum { get; }

    /// <summary>The state from before the first request was sent.</summary>
    public ReadPoint ReadAt { get; }

    /// <summary>
    /// How many of the responding replicas count toward the quorum. A moving partition needs a quorum among both its
    /// current and its next owners, and this stays below <c>Quorum.Needed</c> until it has both.
    /// </summary>
    public int Responded { get; }

    /// <summary>The merge of all records; empty when no replica has the row.</summary>
    public ReadOnlyMemory<byte> MergedRecord { get; private set; }

    /// <summary>
    /// Whether a stand-in, which stores rows for unreachable owners, has the row. Only sloppy requests read stand-ins.
    /// </summary>
    public bool HasStandInRecord { get; private set; }

    /// <summary>
    /// Whether these records were read for a write that its client has since retried, so that this attempt must stop.
    /// It could otherwise overwrite a write that followed the retry.
    /// </summary>
    public bool IsSuperseded { get; init; }

    /// <summary>
    /// Whether the request may continue. It needs its quorum, unless it is sloppy (it accepts fewer replicas when the
    /// others are unreachable). Then a stand-in's record or one owner's response is enough.
    /// </summary>
    public bool HasQuorumOrSloppyResponse =>
        Responded >= Quorum.Needed || HasStandInRecord || (Quorum.IsSloppy && HasOwnerResponded);

    /// <summary>
    /// Whether a replica has responded that owns the row now (the bit mask <c>Current</c>). One that owns it only after
    /// a move is not enough, because it may not have fetched the row yet.
    /// </summary>
    private bool HasOwnerResponded => (_respondedMask & Quorum.ReplicaSet.Current) != 0;

    /// <summary>Whether all responding replicas have <see cref="MergedRecord"/>, so none needs a repair.</summary>
    public bool AreAllUpToDate
    {
        get
        {
            for (var replicaIndex = 0; replicaIndex < _records.Length; replicaIndex++)
            {
                if (_records[replicaIndex] is not null && !IsUpToDate(replicaIndex))
                {
                    return false;
                }
            }

            return true;
        }
    }

    public void AddStandInRecord(ReadOnlyMemory<byte> record)
    {
        MergedRecord = ReplicaRecord.Merge(MergedRecord, record);
        HasStandInRecord = true;
    }

    /// <summary>Whether a replica is known to have <see cref="MergedRecord"/>.</summary>
    public bool IsUpToDate(int replicaIndex) =>
        _records[replicaIndex] is { } record && record.Span.SequenceEqual(MergedRecord.Span);
}
