using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Leaderless;

/// <summary>The records that some copies have of a row.</summary>
internal sealed class QuorumRecords
{
    private readonly ReadOnlyMemory<byte>?[] _records;

    /// <summary>Brings the records together.</summary>
    /// <param name="quorum">The copies that were to be reached.</param>
    /// <param name="generation">The generation before any of them was asked.</param>
    /// <param name="records">Their records; null for a copy that has not answered.</param>
    public QuorumRecords(Quorum quorum, long generation, ReadOnlyMemory<byte>?[] records)
    {
        (Quorum, Generation, _records) = (quorum, generation, records);
        foreach (var record in records)
        {
            Answered += record is null ? 0 : 1;
            Merged = CopyRecord.Merge(Merged, record ?? default);
        }
    }

    /// <summary>The copies that were to be reached.</summary>
    public Quorum Quorum { get; }

    /// <summary>The generation in which the records were read.</summary>
    public long Generation { get; }

    /// <summary>How many have answered.</summary>
    public int Answered { get; }

    /// <summary>All records together; empty when nobody knows anything.</summary>
    public ReadOnlyMemory<byte> Merged { get; }

    /// <summary>How many copies have <see cref="Merged"/>.</summary>
    public int HavingAll
    {
        get
        {
            var having = 0;
            for (var copy = 0; copy < _records.Length; copy++)
            {
                having += HasAll(copy) ? 1 : 0;
            }

            return having;
        }
    }

    /// <summary>Whether a copy is known to have all that the copies know together.</summary>
    public bool HasAll(int copy) => _records[copy] is { } record && record.Span.SequenceEqual(Merged.Span);
}
