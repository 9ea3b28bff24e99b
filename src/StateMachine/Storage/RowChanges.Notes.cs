using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <content>The <see cref="Notes"/>.</content>
internal sealed partial class RowChanges
{
    private long? _idOffset;

    public long IdOffset
    {
        get
        {
            if (_idOffset is null)
            {
                using var note = database.Get(Family.Meta, [.. MetaRecords.NotePrefix, .. Notes.IdOffset]);
                _idOffset = note.Found ? Notes.ReadIdOffset(note.Bytes) : 0;
            }

            return _idOffset.Value;
        }
        set
        {
            Span<byte> note = stackalloc byte[sizeof(long)];
            BinaryPrimitives.WriteInt64LittleEndian(note, value);
            WriteNote(Notes.IdOffset, note);
            _idOffset = value;
        }
    }

    public void WriteNote(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value) =>
        batch.Put(Family.Meta, [.. MetaRecords.NotePrefix, .. name], value);
}
