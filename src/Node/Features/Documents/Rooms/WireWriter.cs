using System.Buffers;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Writes the binary encoding of the library lib0, which Yjs uses: integers of variable length, and length-prefixed
/// bytes.
/// </summary>
internal sealed class WireWriter
{
    private readonly ArrayBufferWriter<byte> _bytes = new(32);

    public ReadOnlySpan<byte> Written => _bytes.WrittenSpan;

    /// <summary>
    /// Writes 7 bits per byte, the lowest first, with the top bit set in all bytes but the last. Yjs's numbers have at
    /// most 53 bits, so 8 bytes are enough.
    /// </summary>
    public WireWriter Number(long number)
    {
        var span = _bytes.GetSpan(8);
        var length = 0;
        for (; number >= 0x80; number >>= 7)
        {
            span[length++] = (byte)(number | 0x80);
        }

        span[length] = (byte)number;
        _bytes.Advance(length + 1);
        return this;
    }

    public WireWriter Byte(byte value) => Raw([value]);

    public WireWriter Raw(ReadOnlySpan<byte> bytes)
    {
        _bytes.Write(bytes);
        return this;
    }

    /// <summary>Writes length-prefixed bytes.</summary>
    public WireWriter Bytes(ReadOnlySpan<byte> bytes) => Number(bytes.Length).Raw(bytes);

    /// <summary>Returns what was written, followed by length-prefixed bytes.</summary>
    public byte[] EndWith(ReadOnlySpan<byte> bytes) => [.. Number(bytes.Length).Written, .. bytes];
}
