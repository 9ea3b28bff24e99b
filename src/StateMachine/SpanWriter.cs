using System.Buffers.Binary;
using System.Text;

namespace RaftCluster.StateMachine;

/// <summary>Writes numbers and bytes in sequence into a span that is long enough for them.</summary>
public ref struct SpanWriter(Span<byte> target)
{
    private readonly int _length = target.Length;
    private Span<byte> _rest = target;

    /// <summary>How much was written.</summary>
    public readonly int Offset => _length - _rest.Length;

    public void U8(byte value) => Take(1)[0] = value;

    public void U16(ushort value) => BinaryPrimitives.WriteUInt16LittleEndian(Take(2), value);

    public void U32(uint value) => BinaryPrimitives.WriteUInt32LittleEndian(Take(4), value);

    public void I64(long value) => BinaryPrimitives.WriteInt64LittleEndian(Take(8), value);

    public void U64(ulong value) => BinaryPrimitives.WriteUInt64LittleEndian(Take(8), value);

    public void U64BigEndian(ulong value) => BinaryPrimitives.WriteUInt64BigEndian(Take(8), value);

    public void Bytes(scoped ReadOnlySpan<byte> bytes) => bytes.CopyTo(Take(bytes.Length));

    public void Hash(Hash128 hash) => hash.Write(Take(Hash128.Length));

    /// <summary>Writes length:u8 and bytes.</summary>
    public void ShortBytes(scoped ReadOnlySpan<byte> bytes)
    {
        U8(checked((byte)bytes.Length));
        Bytes(bytes);
    }

    /// <summary>Writes length:u8 and UTF-8.</summary>
    public void ShortText(string text) => ShortBytes(Encoding.UTF8.GetBytes(text));

    /// <summary>Writes length:u32 and bytes.</summary>
    public void LongBytes(scoped ReadOnlySpan<byte> bytes)
    {
        U32((uint)bytes.Length);
        Bytes(bytes);
    }

    /// <summary>The encoded length of a key, including its length prefix.</summary>
    public static int LengthOfKey(int keyLength) =>
        (keyLength < ushort.MaxValue ? sizeof(ushort) : sizeof(ushort) + sizeof(uint)) + keyLength;

    /// <summary>
    /// Writes length:u16 and bytes. For a key of 65,535 bytes or more, the u16 is 65,535 and the real length follows as
    /// a u32.
    /// </summary>
    public void Key(ReadOnlySpan<byte> key)
    {
        U16((ushort)Math.Min(key.Length, ushort.MaxValue));
        if (key.Length >= ushort.MaxValue)
        {
            U32((uint)key.Length);
        }

        Bytes(key);
    }

    /// <summary>Returns the next bytes of the span for the caller to fill, and moves past them.</summary>
    public Span<byte> Take(int length)
    {
        var taken = _rest[..length];
        _rest = _rest[length..];
        return taken;
    }

    public readonly void AssertFull() =>
        Expect.That(_rest.IsEmpty, "the encoded length must equal the computed length");
}
