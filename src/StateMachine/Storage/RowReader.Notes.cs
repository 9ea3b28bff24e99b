namespace RaftCluster.StateMachine.Storage;

/// <content>The <see cref="Notes"/>.</content>
internal sealed partial class RowReader
{
    public byte[] ReadNote(ReadOnlySpan<byte> name)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        using var record = view.Database.Get(Family.Meta, [.. MetaRecords.NotePrefix, .. name], view.ReadOptions);
        return record.Found ? record.Bytes.ToArray() : [];
    }
}
