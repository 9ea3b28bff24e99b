using System.Buffers.Binary;
using System.Collections.Immutable;
using RaftCluster.StateMachine.Leases;

namespace RaftCluster.StateMachine.Storage;

/// <content>
/// The class collects the changes of one log entry in <c>batch</c>, for the RocksDB store <c>database</c>. This part
/// writes the <see cref="Notes"/>: small replicated values outside the rows, which create no revision.
/// </content>
internal sealed partial class RowChanges
{
    private const int MaxEarlierOffsets = 256;

    // Caches of notes. Each is null, or default, until its note is first read or set.
    private long? _idOffset;
    private long? _evictedUntil;
    private long? _leftOverDrop;
    private bool? _offsetsKeys;
    private byte[]? _earlierOffsets;
    private LeaseClock? _leaseClock;
    private ImmutableArray<Timeline> _timelines;

    /// <summary>Whether keys that are generated from revisions get <see cref="IdOffset"/> too.</summary>
    public bool OffsetsKeys
    {
        get
        {
            if (_offsetsKeys is null)
            {
                using var note = database.Get(Family.Meta, [.. MetaRecords.NotePrefix, .. Notes.OffsetKeys]);
                _offsetsKeys = note.Found && note.Bytes.Length > 0;
            }

            return _offsetsKeys.Value;
        }
        set
        {
            WriteNote(Notes.OffsetKeys, value ? [1] : []);
            _offsetsKeys = value;
        }
    }

    /// <summary>Which leader made which revisions, oldest first. Setting the same list again writes nothing.</summary>
    public ImmutableArray<Timeline> Timelines
    {
        get
        {
            if (_timelines.IsDefault)
            {
                using var note = database.Get(Family.Meta, [.. MetaRecords.NotePrefix, .. Notes.TimelineList]);
                _timelines = note.Found ? StateMachine.Timelines.Decode(note.Bytes) : [];
            }

            return _timelines;
        }
        set
        {
            if (value != Timelines)
            {
                WriteNote(Notes.TimelineList, StateMachine.Timelines.Encode(value));
                _timelines = value;
            }
        }
    }

    public long IdOffset
    {
        get => _idOffset ??= ReadNumber(Notes.IdOffset);
        set => _idOffset = WriteNumber(Notes.IdOffset, value);
    }

    public long EvictedUntil
    {
        get => _evictedUntil ??= ReadNumber(Notes.Evicted);
        set => _evictedUntil = WriteNumber(Notes.Evicted, value);
    }

    public long LeftOverDrop
    {
        get => _leftOverDrop ??= ReadNumber(LeftOverLeases.Note);
        set => _leftOverDrop = WriteNumber(LeftOverLeases.Note, value);
    }

    public LeaseClock LeaseClock
    {
        get
        {
            if (_leaseClock is null)
            {
                using var note = database.Get(Family.Meta, [.. MetaRecords.NotePrefix, .. LeaseClock.Note]);
                _leaseClock = note.Found ? LeaseClock.Decode(note.Bytes) : default;
            }

            return _leaseClock.Value;
        }
        set
        {
            WriteNote(LeaseClock.Note, value.Encode());
            _leaseClock = value;
        }
    }

    public void RaiseIds(long revision, long firstId)
    {
        var lastId = revision + IdOffset;
        if (firstId <= lastId + 1)
        {
            return;
        }

        if (_earlierOffsets is null)
        {
            using var note = database.Get(Family.Meta, [.. MetaRecords.NotePrefix, .. Notes.EarlierOffsets]);
            _earlierOffsets = note.Found ? note.Bytes.ToArray() : [];
        }

        var writer = new ByteWriter();
        writer.WriteNumbers(lastId, IdOffset);
        var pair = writer.End();
        _earlierOffsets = [.. _earlierOffsets.Concat(pair).TakeLast(MaxEarlierOffsets * pair.Length)];
        WriteNote(Notes.EarlierOffsets, _earlierOffsets);
        IdOffset = firstId - revision - 1;
    }

    public void AddGap(RevisionGap gap)
    {
        using var note = database.Get(Family.Meta, [.. MetaRecords.NotePrefix, .. Notes.Gaps]);
        var earlier = note.Found ? RevisionGaps.Decode(note.Bytes) : RevisionGaps.None;
        WriteNote(Notes.Gaps, new RevisionGaps(earlier.Listed.Add(gap)).Encode());
    }

    /// <summary>Adds a note to the entry's batch. An empty value clears it.</summary>
    public void WriteNote(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        if (value.IsEmpty)
        {
            batch.Delete(Family.Meta, [.. MetaRecords.NotePrefix, .. name]);
        }
        else
        {
            batch.Put(Family.Meta, [.. MetaRecords.NotePrefix, .. name], value);
        }
    }

    private long ReadNumber(ReadOnlySpan<byte> name)
    {
        using var note = database.Get(Family.Meta, [.. MetaRecords.NotePrefix, .. name]);
        return note.Found ? Notes.ReadNumber(note.Bytes) : 0;
    }

    private long WriteNumber(ReadOnlySpan<byte> name, long value)
    {
        Span<byte> note = stackalloc byte[sizeof(long)];
        BinaryPrimitives.WriteInt64LittleEndian(note, value);
        WriteNote(name, value == 0 ? [] : note);
        return value;
    }
}
