namespace RaftCluster.StateMachine.Replicas;

public enum ReplicaChangeKind : byte
{
    Put = 1,

    Remove = 2,

    DropTable = 3,

    /// <summary>Stores metadata about the replica itself.</summary>
    Note = 4,
}

/// <summary>
/// An entry in the write-ahead log of a node's replica, its local store for tables without a leader. This is not the
/// Raft log. An entry has changes that reach the disk together. All numbers are little-endian.
/// <code>
/// entry  = format:u8 (1), change (to the end)
/// change = kind:u8, key length:u16, key, by kind: put (1) and note (4) = length:u32, bytes
/// </code>
/// </summary>
public sealed class ReplicaEntry
{
    private const byte Format = 1;

    private readonly ByteWriter _writer = new();

    public ReplicaEntry() => _writer.U8(Format);

    public int Count { get; private set; }

    /// <summary>Adds a change.</summary>
    /// <param name="key">Its key; for a table, the prefix of all its keys.</param>
    /// <param name="value">The record or the metadata; empty for the other kinds.</param>
    public void Add(ReplicaChangeKind kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value = default)
    {
        Count++;
        _writer.U8((byte)kind);
        _writer.ShortBytes(key, ushort.MaxValue, "a key must be within its limit");
        if (HasValue(kind))
        {
            _writer.LongBytes(value);
        }
    }

    public byte[] End() => _writer.End();

    /// <summary>Reads the changes one after the other.</summary>
    /// <exception cref="ExpectationException">The entry is damaged, or in an unknown format.</exception>
    public static void Read(ReadOnlySpan<byte> entry, ReplicaChangeReader each)
    {
        var reader = new SpanReader(entry, "log entry of a leaderless replica");
        reader.Require(reader.U8("format") == Format, "format is unknown: a newer version wrote it, or it is corrupt");
        while (!reader.AtEnd)
        {
            var kind = (ReplicaChangeKind)reader.U8("kind");
            reader.Require(kind is >= ReplicaChangeKind.Put and <= ReplicaChangeKind.Note, "kind is unknown");
            var key = reader.Slice(reader.U16("key length"), "key");
            each(kind, key, HasValue(kind) ? reader.Slice(reader.U32("length"), "value") : default);
        }
    }

    private static bool HasValue(ReplicaChangeKind kind) => kind is ReplicaChangeKind.Put or ReplicaChangeKind.Note;
}

/// <summary>Receives one change of a <see cref="ReplicaEntry"/>.</summary>
/// <param name="value">The record or the metadata; empty for the other kinds.</param>
public delegate void ReplicaChangeReader(ReplicaChangeKind kind, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);
