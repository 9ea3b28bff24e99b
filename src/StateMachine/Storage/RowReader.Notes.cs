namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class reads from <c>view</c>, a snapshot of the store in RocksDB. This part reads the <see cref="Notes"/>: small
/// replicated values outside the rows, which are stored by name among the store's metadata.
/// </content>
internal sealed partial class RowReader
{
    /// <summary>Reads a note; empty if there is none.</summary>
    public byte[] ReadNote(ReadOnlySpan<byte> name)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        using var record = view.Database.Get(Family.Meta, [.. MetaRecords.NotePrefix, .. name], view.ReadOptions);
        return record.Found ? record.Bytes.ToArray() : [];
    }
}
