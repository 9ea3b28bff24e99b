using System.Buffers;
using System.Text;

namespace RaftCluster.StateMachine;

/// <summary>
/// Writes numbers, bytes and strings in sequence to a growing buffer. A value beyond its limit is a bug of the caller,
/// and throws with the given <c>limitMessage</c>.
/// </summary>
internal sealed class ByteWriter
{
    // Invalid UTF-16 must throw instead of being replaced: otherwise two different names could get the same bytes.
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    // A finished writer leaves its buffer to the next writer on the same thread. Growing a new buffer step by step
    // would allocate twice its length in garbage.
    private const int MaxReusedCapacity = 1 << 20;

    [ThreadStatic]
    private static ArrayBufferWriter<byte>? _spare;

    private ArrayBufferWriter<byte> _buffer = RentBuffer();

    /// <summary>Makes space for so many further bytes at once, so that long output is not copied as it grows.</summary>
    public void Reserve(int length) => _buffer.GetSpan(length);

    public void U8(byte value) => Next(1).U8(value);

    public void U16(int value, string limitMessage)
    {
        Expect.That(value is >= 0 and <= ushort.MaxValue, limitMessage);
        Next(2).U16((ushort)value);
    }

    public void U32(uint value) => Next(4).U32(value);

    public void I64(long value) => Next(8).I64(value);

    public void Hash(Hash128 value)
    {
        var next = Next(Hash128.Length);
        next.U64BigEndian(value.High);
        next.U64BigEndian(value.Low);
    }

    public void Flag(bool value) => U8(value ? (byte)1 : (byte)0);

    public void Bytes(ReadOnlySpan<byte> bytes) => _buffer.Write(bytes);

    /// <summary>Length:u32 and bytes.</summary>
    public void LongBytes(ReadOnlySpan<byte> bytes)
    {
        U32((uint)bytes.Length);
        Bytes(bytes);
    }

    /// <summary>Writes a row's key with its length.</summary>
    public void Key(ReadOnlySpan<byte> key) => Next(SpanWriter.LengthOfKey(key.Length)).Key(key);

    /// <summary>Length:u16 and bytes.</summary>
    public void ShortBytes(ReadOnlySpan<byte> bytes, int maxLength, string limitMessage)
    {
        Expect.That(bytes.Length <= maxLength, limitMessage);
        U16(bytes.Length, limitMessage);
        Bytes(bytes);
    }

    /// <summary>Length:u16 and UTF-8.</summary>
    public void Text(string text, int maxLength, string limitMessage) =>
        ShortBytes(Utf8.GetBytes(text), maxLength, limitMessage);

    /// <summary>
    /// Like <see cref="Text"/>, for a message to people. That may quote any text of a user, so it is cut to fit,
    /// between two characters.
    /// </summary>
    public void Message(string text, ushort maxLength = ushort.MaxValue)
    {
        var bytes = new byte[Math.Min(maxLength, Encoding.UTF8.GetByteCount(text))];
        _ = System.Text.Unicode.Utf8.FromUtf16(text, bytes, out _, out var length);
        Next(2).U16((ushort)length);
        Bytes(bytes.AsSpan(0, length));
    }

    /// <summary>Length:u8 and UTF-8; null is written as an empty text.</summary>
    public void TinyText(string? text, int maxLength, string limitMessage)
    {
        var destination = _buffer.GetSpan(1 + maxLength);
        Expect.That(Utf8.TryGetBytes(text, destination.Slice(1, maxLength), out var length), limitMessage);
        destination[0] = (byte)length;
        _buffer.Advance(1 + length);
    }

    /// <summary>Finishes writing. The writer can't be used afterwards.</summary>
    /// <returns>What was written, exactly sized.</returns>
    public byte[] End()
    {
        var written = _buffer.WrittenSpan.ToArray();
        if (_buffer.Capacity <= MaxReusedCapacity)
        {
            _buffer.ResetWrittenCount();
            _spare = _buffer;
        }

        _buffer = null!;
        return written;
    }

    private static ArrayBufferWriter<byte> RentBuffer()
    {
        var spare = _spare ?? new ArrayBufferWriter<byte>();
        _spare = null;
        return spare;
    }

    /// <summary>Appends space for so many bytes, and returns a writer that must fill it.</summary>
    private SpanWriter Next(int length)
    {
        var span = _buffer.GetSpan(length)[..length];
        _buffer.Advance(length);
        return new SpanWriter(span);
    }
}
