namespace RaftCluster.StateMachine;

/// <summary>The records that a subscription has beside its row.</summary>
public enum ProgressPart : byte
{
    /// <summary>No record: the operation only checks who may write.</summary>
    None = 0,

    /// <summary>The subscription's delivery position. Replacing or removing it removes its deltas.</summary>
    Position = 1,

    /// <summary>The secrets of its webhook.</summary>
    Secrets = 2,

    /// <summary>A change of the position. It replaces no record, but is stored after the earlier deltas.</summary>
    Delta = 3,
}

/// <summary>
/// A replicated record of a subscription, stored outside the rows. It creates no revision and is not in the state hash.
/// <code>
/// record = format:u8 (1), created:i64, written:i64, content (to the end)
/// </code>
/// </summary>
/// <param name="Created">The revision that created the subscription's row.</param>
/// <param name="Written">The revision of that row when the record was written.</param>
public sealed record ProgressRecord(long Created, long Written, ReadOnlyMemory<byte> Content)
{
    private const byte Format = 1;
    private const int HeadLength = 1 + 8 + 8;

    /// <summary>The parts that can be read. The position includes its deltas.</summary>
    public static ReadOnlySpan<ProgressPart> Parts => [ProgressPart.Position, ProgressPart.Secrets];

    /// <summary>Decodes a record.</summary>
    /// <exception cref="ExpectationException">The bytes are not a progress record.</exception>
    public static ProgressRecord Read(ReadOnlyMemory<byte> record)
    {
        var reader = new SpanReader(record.Span, "progress record");
        reader.Require(reader.U8("format") == Format, "format is unknown");
        return new ProgressRecord(reader.I64("created"), reader.I64("written"), record[HeadLength..]);
    }

    public byte[] ToArray()
    {
        var record = new byte[HeadLength + Content.Length];
        var writer = new SpanWriter(record);
        writer.U8(Format);
        writer.I64(Created);
        writer.I64(Written);
        writer.Bytes(Content.Span);
        return record;
    }
}
