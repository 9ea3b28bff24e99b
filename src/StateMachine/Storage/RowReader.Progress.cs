using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class reads from <c>view</c>, a snapshot of the store in RocksDB. This part reads the records that a
/// subscription has outside the rows: its delivery position, and its webhook's secrets. A position is stored either
/// whole, or as a first record followed by deltas, numbered from 1, each with the changes since the previous save.
/// </content>
internal sealed partial class RowReader
{
    /// <summary>Reads one of a subscription's records; null if there is none.</summary>
    public ProgressRecord? ProgressOf(string name, ProgressPart part)
    {
        var record = ReadProgress(MetaRecords.ProgressKey(name, part));
        if (record is null)
        {
            return null;
        }

        var startsSeriesOfDeltas = part == ProgressPart.Position && ProgressDelta.IsDelta(record.Content.Span);
        return startsSeriesOfDeltas ? MergeWithDeltas(name, record) : record;
    }

    /// <summary>
    /// Combines the first record of a position with its deltas into a whole position. So no caller needs to know
    /// deltas, and an incremental backup has none.
    /// </summary>
    private ProgressRecord MergeWithDeltas(string name, ProgressRecord record)
    {
        var deltas = ProgressDeltasOf(name)
            .Prepend(record)
            .Select(static stored => ProgressDelta.Read(stored.Content.Span));
        return record with { Content = ProgressDelta.Merge(deltas).ToProgress().ToArray() };
    }

    /// <summary>Reads the deltas of a subscription's position, oldest first.</summary>
    public IEnumerable<ProgressRecord> ProgressDeltasOf(string name)
    {
        for (var number = 1u; ReadProgress(MetaRecords.DeltaKey(name, number)) is { } delta; number++)
        {
            yield return delta;
        }
    }

    private ProgressRecord? ReadProgress(byte[] key)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        using var record = view.Database.Get(Family.Meta, key, view.ReadOptions);
        return record.Found ? ProgressRecord.Read(record.Bytes.ToArray()) : null;
    }
}
