using System.Buffers.Binary;
using System.Globalization;

namespace RaftCluster.StateMachine;

/// <summary>
/// A 128-bit hash. It replaces <c>UInt128</c>, because methods that use that type, even indirectly, are not compiled
/// ahead of time. All code that reaches a row would be JIT-compiled at first use, during startup or a leadership
/// transfer.
/// </summary>
public readonly record struct Hash128(ulong High, ulong Low)
{
    public const int Length = 16;

#pragma warning disable RS0030 // UInt128 is banned. This conversion lets other code avoid naming it.
    public static implicit operator Hash128(UInt128 number) => new((ulong)(number >> 64), (ulong)number);
#pragma warning restore RS0030

    public static implicit operator Hash128(ulong number) => new(0, number);

    /// <summary>
    /// Reads a hash from <see cref="Length"/> bytes, big-endian, which is the byte order of hashes in all formats.
    /// </summary>
    public static Hash128 Read(ReadOnlySpan<byte> bytes) =>
        new(BinaryPrimitives.ReadUInt64BigEndian(bytes), BinaryPrimitives.ReadUInt64BigEndian(bytes[8..]));

    /// <summary>Writes the hash big-endian.</summary>
    public void Write(Span<byte> into)
    {
        BinaryPrimitives.WriteUInt64BigEndian(into, High);
        BinaryPrimitives.WriteUInt64BigEndian(into[8..], Low);
    }

    /// <summary>32 hexadecimal digits, in lower case.</summary>
    public override string ToString() => string.Create(NumberFormatInfo.InvariantInfo, $"{High:x16}{Low:x16}");
}
