namespace RaftCluster.StateMachine.Idempotency;

/// <summary>
/// An outcome that is stored under an idempotency key:
/// <code>
/// record = format:u8 (1, or 2 if shared), time:i64 (little-endian), request hash:16 bytes (big-endian),
///          outcome (see <see cref="OutcomeCodec"/>)
/// </code>
/// </summary>
/// <param name="Time">The time of its entry, in microseconds since 1970 (UTC).</param>
/// <param name="IsShared">Whether it travels to other sites as the <see cref="Receipt"/> of its revision.</param>
internal sealed record StoredOutcome(long Time, Hash128 RequestHash, Outcome Outcome, bool IsShared = false)
{
    public const byte Format = 1;
    public const byte SharedFormat = 2;

    public byte[] ToRecord()
    {
        var writer = new ByteWriter();
        writer.U8(IsShared ? SharedFormat : Format);
        writer.I64(Time);
        writer.Hash(RequestHash);
        writer.Bytes(OutcomeCodec.Encode(Outcome));
        return writer.End();
    }

    public static StoredOutcome Read(ReadOnlySpan<byte> record)
    {
        var reader = new SpanReader(record, "kept outcome");
        var format = reader.U8("format");
        reader.Require(
            format is Format or SharedFormat,
            "format is unknown: a newer version wrote it, or it is corrupt"
        );
        return new StoredOutcome(
            reader.I64("time"),
            reader.Hash("request hash"),
            OutcomeCodec.Decode(reader.Rest()),
            format == SharedFormat
        );
    }
}
