namespace RaftCluster.StateMachine;

/// <summary>
/// The id of one log entry: 128 random bits that the proposer generates. A waiting caller is completed only by the
/// entry with its request id, never by another entry that ended up at the expected index.
/// </summary>
public readonly record struct RequestId(ulong High, ulong Low)
{
    /// <summary>Takes the id from a <see cref="Guid"/>'s 128 bits.</summary>
    /// <param name="id">A random (version 4) or time-ordered (version 7) id.</param>
    public static RequestId From(Guid id)
    {
        Span<byte> bytes = stackalloc byte[16];
        id.TryWriteBytes(bytes, bigEndian: true, out _);
        return new RequestId(
            System.Buffers.Binary.BinaryPrimitives.ReadUInt64BigEndian(bytes),
            System.Buffers.Binary.BinaryPrimitives.ReadUInt64BigEndian(bytes[8..])
        );
    }

    /// <summary>32 lower-case hexadecimal digits.</summary>
    public override string ToString() => $"{High:x16}{Low:x16}";
}
