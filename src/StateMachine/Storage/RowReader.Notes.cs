using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class reads from <c>view</c>, a snapshot of the store in RocksDB. This part reads the <see cref="Notes"/>: small
/// replicated values outside the rows, which are stored by name among the store's metadata.
/// </content>
internal sealed partial class RowReader
{
    public RevisionGaps Gaps => view.RevisionGaps ??= ReadGaps();

    /// <summary>Reads a note; empty if there is none.</summary>
    public byte[] ReadNote(ReadOnlySpan<byte> name)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        using var record = view.Database.Get(Family.Meta, [.. MetaRecords.NotePrefix, .. name], view.ReadOptions);
        return record.Found ? record.Bytes.ToArray() : [];
    }

    public IEnumerable<(byte[] Name, byte[] Value)> ReadNotes(byte[] start, byte[] exclusiveEnd)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        byte[] from = [.. MetaRecords.NotePrefix, .. start];
        byte[] to = [.. MetaRecords.NotePrefix, .. exclusiveEnd];
        var cursor = view.OpenCursor(Family.Meta, from, to);
        (_iterators ??= []).Add(cursor);
        try
        {
            for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
            {
                yield return (cursor.Key[MetaRecords.NotePrefix.Length..].ToArray(), cursor.Value.ToArray());
            }
        }
        finally
        {
            _iterators.Remove(cursor);
            cursor.Dispose();
        }
    }

    private RevisionGaps ReadGaps()
    {
        var gaps = RevisionGaps.Decode(ReadNote(Notes.Gaps));
        var end = Notes.ReadNumber(ReadNote(Notes.SkippedTo));
        if (end <= view.Floor)
        {
            return gaps;
        }

        // Up to state version 10, only the end of the last gap was recorded. The change log shows its start.
        using var log = view.OpenCursor(
            Family.Changes,
            CountIndex.KeyOfChange(view.Floor),
            CountIndex.KeyOfChange(end)
        );
        var after = log.Last() ? BinaryPrimitives.ReadInt64BigEndian(log.Key) : view.Floor;
        return new RevisionGaps(gaps.Listed.Insert(0, new RevisionGap(after, end, Shared: after, Time: 0)));
    }
}
