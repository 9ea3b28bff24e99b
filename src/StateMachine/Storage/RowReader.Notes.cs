namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class reads from <c>view</c>, a snapshot of the store in RocksDB. This part reads the <see cref="Notes"/>: small
/// replicated values outside the rows, which are stored by name among the store's metadata.
/// </content>
internal sealed partial class RowReader
{
    public RevisionGaps Gaps => view.RevisionGaps ??= RevisionGaps.Decode(ReadNote(Notes.Gaps));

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
}
