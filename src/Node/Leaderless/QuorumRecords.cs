using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>The records that some copies have of a row.</summary>
internal sealed class QuorumRecords
{
    private readonly ReadOnlyMemory<byte>?[] _records;
    private readonly ulong _answered;

    /// <summary>Brings the records together.</summary>
    /// <param name="quorum">The copies that were to be reached.</param>
    /// <param name="generation">The generation before any of them was asked.</param>
    /// <param name="records">Their records; null for a copy that has not answered.</param>
    public QuorumRecords(Quorum quorum, long generation, ReadOnlyMemory<byte>?[] records)
    {
        (Quorum, Generation, _records) = (quorum, generation, records);
        var answered = 0ul;
        for (var copy = 0; copy < records.Length; copy++)
        {
            answered |= records[copy] is null ? 0 : 1ul << copy;
            Merged = CopyRecord.Merge(Merged, records[copy] ?? default);
        }

        (Answered, _answered) = (quorum.Count(answered), answered);
    }

    /// <summary>The copies that were to be reached.</summary>
    public Quorum Quorum { get; }

    /// <summary>The generation in which the records were read.</summary>
    public long Generation { get; }

    /// <summary>How many of those that have answered count.</summary>
    public int Answered { get; }

    /// <summary>All records together; empty when nobody knows anything.</summary>
    public ReadOnlyMemory<byte> Merged { get; private set; }

    /// <summary>Whether a stand-in has the row.</summary>
    public bool HasStrays { get; private set; }

    /// <summary>Whether a replica knows a later attempt of the write that has read them.</summary>
    public bool IsSuperseded { get; init; }

    /// <summary>Whether enough have answered for the request to go on.</summary>
    public bool IsEnough => Answered >= Quorum.Needed || HasStrays
        || (Quorum.IsSloppy && (_answered & Quorum.All.Current) != 0);

    /// <summary>Whether all copies that have answered have <see cref="Merged"/>.</summary>
    public bool AreEqual
    {
        get
        {
            for (var copy = 0; copy < _records.Length; copy++)
            {
                if (_records[copy] is not null && !HasAll(copy))
                {
                    return false;
                }
            }

            return true;
        }
    }

    /// <summary>Adds the record of a stand-in.</summary>
    public void AddStray(ReadOnlyMemory<byte> record) => (Merged, HasStrays) = (CopyRecord.Merge(Merged, record), true);

    /// <summary>Whether a copy is known to have all that the copies know together.</summary>
    public bool HasAll(int copy) => _records[copy] is { } record && record.Span.SequenceEqual(Merged.Span);
}
