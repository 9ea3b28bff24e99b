using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine;

/// <summary>
/// Marks a transaction of an entry as forwarded, so that the node which forwarded it recognizes it in the log. Tags
/// follow the entry's last transaction, and have no effect on the rows.
/// </summary>
/// <param name="Position">The transaction's place in the entry, from 0.</param>
/// <param name="Attempt">The id that the forwarding node chose.</param>
/// <param name="Part">Which transaction of that attempt it is.</param>
[StructLayout(LayoutKind.Auto)]
public readonly record struct AttemptTag(ushort Position, ulong Attempt, int Part)
{
    internal const int Length = sizeof(ushort) + sizeof(ulong) + sizeof(int);

    /// <summary>Reads the tags of an entry, without decoding its transactions.</summary>
    public static AttemptTag[] AllOf(ReadOnlySpan<byte> entry)
    {
        var reader = new SpanReader(entry, "log entry");
        for (var left = EntryCodec.ReadHeader(ref reader).Count; left > 0; left--)
        {
            _ = reader.LongSlice("transaction");
        }

        var tags = new AttemptTag[reader.Remaining / Length];
        for (var at = 0; at < tags.Length; at++)
        {
            tags[at] = new AttemptTag(reader.U16(), reader.U64(), (int)reader.U32());
        }

        return tags;
    }

    internal void Write(ref SpanWriter writer)
    {
        writer.U16(Position);
        writer.U64(Attempt);
        writer.U32((uint)Part);
    }
}
