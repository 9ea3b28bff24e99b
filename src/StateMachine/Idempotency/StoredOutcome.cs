namespace RaftCluster.StateMachine.Idempotency;

/// <summary>
/// An outcome that is stored under an idempotency key:
/// <code>
/// record = format:u8, time:i64 (little-endian), request hash:16 bytes (big-endian),
///          outcome (see <see cref="OutcomeCodec"/>)
/// </code>
/// </summary>
/// <param name="Time">The time of its entry, in microseconds since 1970 (UTC).</param>
internal sealed record StoredOutcome(long Time, Hash128 RequestHash, Outcome Outcome, byte Format)
{
    /// <summary>Outcomes of the same time are ordered by key. In the other formats, the revision comes first.</summary>
    public const byte PlainFormat = 1;

    /// <summary>The outcome travels to other sites as the <see cref="Receipt"/> of its revision.</summary>
    public const byte SharedFormat = 2;

    /// <summary>Any other outcome of a site that sends receipts. Both kinds must be evicted in one order.</summary>
    public const byte UnsharedFormat = 3;

    public bool IsShared => Format == SharedFormat;

    public OutcomeRecordInfo InfoOf(byte[] key, int length) => new(Time, key, length, Format, Outcome.Revision);

    public byte[] ToRecord()
    {
        var writer = new ByteWriter();
        writer.U8(Format);
        writer.I64(Time);
        writer.Hash(RequestHash);
        OutcomeCodec.Write(writer, Outcome);
        return writer.End();
    }

    public static StoredOutcome Read(ReadOnlySpan<byte> record)
    {
        var reader = new SpanReader(record, "kept outcome");
        var format = reader.U8("format");
        reader.Require(
            format is PlainFormat or SharedFormat or UnsharedFormat,
            "format is unknown: a newer version wrote it, or it is corrupt"
        );
        return new StoredOutcome(
            reader.I64("time"),
            reader.Hash("request hash"),
            OutcomeCodec.Decode(reader.Rest()),
            format
        );
    }
}
