using RaftCluster.StateMachine.Subscriptions;

namespace RaftCluster.StateMachine.Storage;

/// <content>The records of subscriptions.</content>
internal sealed partial class RowReader
{
    public ProgressRecord? ProgressOf(string name, ProgressPart part)
    {
        var record = ReadProgress(MetaRecords.ProgressKey(name, part));
        if (record is null || part != ProgressPart.Position || !ProgressDelta.IsDelta(record.Content.Span))
        {
            return record;
        }

        // Callers get one record in the form without deltas. So an incremental backup has no deltas either.
        var deltas = ProgressDeltasOf(name).Prepend(record).Select(static one => ProgressDelta.Read(one.Content.Span));
        return record with { Content = ProgressDelta.Merge(deltas).ToProgress().ToArray() };
    }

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
