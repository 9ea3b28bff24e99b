namespace RaftCluster.StateMachine;

/// <summary>
/// Encodes and decodes a clearing: the removal of all rows of a key range in one revision. It carries the range's size
/// at an earlier revision, so that the rows need not all be counted, and a transaction that runs first. In a log entry
/// it follows the byte with its kind. Numbers are little-endian, and an empty start or end means no bound.
/// <code>
/// clearing = table, start, end, revision:i64, rows:i64, bytes:i64 (what the range held at that revision),
///            transaction (see <see cref="TransactionCodec"/>)
/// </code>
/// </summary>
internal static class ClearingCodec
{
    public static void Write(ByteWriter writer, Clearing clearing)
    {
        Expect.That(clearing.Table[0] != '$', "a system table must not be cleared");
        writer.WriteTable(clearing.Table);
        writer.WriteKey(clearing.Range.Start.Span, minLength: 0);
        writer.WriteKey(clearing.Range.End.Span, minLength: 0);
        writer.I64(clearing.Known.Revision);
        writer.I64(clearing.Known.Size.Rows);
        writer.I64(clearing.Known.Size.Bytes);
        TransactionCodec.Write(writer, clearing.First);
    }

    public static Clearing Read(scoped ref SpanReader reader)
    {
        var table = reader.ReadTable();
        // Require fails the decoding if its condition is false. Its text describes that defect.
        reader.Require(table[0] != '$', "a system table must not be cleared");
        var range = new KeyRange(reader.ReadKey(minLength: 0), reader.ReadKey(minLength: 0));
        var known = new KnownSize(reader.I64("revision"), new TableSize(reader.I64("rows"), reader.I64("bytes")));
        reader.Require(
            known is { Revision: >= 0, Size: { Rows: >= 0, Bytes: >= 0 } },
            "the cleared range has a negative count or size"
        );
        return new Clearing(TransactionCodec.Read(ref reader), table, range, known);
    }
}
