using System.Buffers.Binary;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Unicode;

namespace RaftCluster.StateMachine;

/// <summary>
/// Reads numbers and slices from a span. Truncated or invalid input throws an exception that names the field and the
/// offset: an <see cref="ExpectationException"/>, unless the reader is <see cref="OfUntrusted"/>.
/// </summary>
/// <param name="what">A description of the bytes, for error messages.</param>
public ref struct SpanReader(ReadOnlySpan<byte> source, string what)
{
    private const string AnyField = "a field";

    private readonly ReadOnlySpan<byte> _source = source;
    private readonly string _what = what;

    // The memory whose span is read; empty if the caller had only a span.
    private ReadOnlyMemory<byte> _memory;
    private bool _isUntrusted;
    private int _offset;

    public readonly bool AtEnd => _offset == _source.Length;

    /// <summary>How much was read.</summary>
    public readonly int Offset => _offset;

    public readonly int Remaining => _source.Length - _offset;

    /// <summary>
    /// A reader of bytes that may be damaged, such as another node's. It throws <see cref="InvalidDataException"/>.
    /// </summary>
    public static SpanReader OfUntrusted(ReadOnlySpan<byte> source) => new(source, "a record") { _isUntrusted = true };

    /// <summary>A reader whose <see cref="LongMemory"/> copies nothing.</summary>
    public static SpanReader InPlace(ReadOnlyMemory<byte> source, string what) =>
        new(source.Span, what) { _memory = source };

    public byte U8(string field = AnyField) => Slice(1, field)[0];

    public ushort U16(string field = AnyField) => BinaryPrimitives.ReadUInt16LittleEndian(Slice(2, field));

    public uint U32(string field = AnyField) => BinaryPrimitives.ReadUInt32LittleEndian(Slice(4, field));

    public long I64(string field = AnyField) => BinaryPrimitives.ReadInt64LittleEndian(Slice(8, field));

    public ulong U64(string field = AnyField) => BinaryPrimitives.ReadUInt64LittleEndian(Slice(8, field));

    public ulong U64BigEndian(string field = AnyField) => BinaryPrimitives.ReadUInt64BigEndian(Slice(8, field));

    public ReadOnlySpan<byte> Slice(uint length, string field = AnyField)
    {
        if (length > (uint)Remaining)
        {
            Fail(field + " is truncated");
        }

        var slice = _source.Slice(_offset, (int)length);
        _offset += (int)length;
        return slice;
    }

    /// <summary>Reads length:u16 and bytes. A length of 65,535 means that the real length follows as a u32.</summary>
    public ReadOnlySpan<byte> Key(string field)
    {
        var shortLength = U16(field);
        var length = shortLength < ushort.MaxValue ? shortLength : U32(field);
        return Slice(length, field);
    }

    /// <summary>Returns a reader of the same bytes, positioned at an offset.</summary>
    public readonly SpanReader At(int offset)
    {
        Require(offset >= 0 && offset <= _source.Length, "an offset is out of bounds");
        return this with { _offset = offset };
    }

    public bool Flag(string field)
    {
        var flag = U8(field);
        Require(flag <= 1, field, "is neither 0 nor 1");
        return flag == 1;
    }

    /// <summary>Length:u16 and UTF-8.</summary>
    public string Text(int maxLength, string field)
    {
        var text = Utf8Slice(U16(field), field);
        Require(text.Length <= maxLength, field, "is longer than its limit");
        return Encoding.UTF8.GetString(text);
    }

    /// <summary>Length:u8 and UTF-8.</summary>
    public string ShortText() => Encoding.UTF8.GetString(Slice(U8()));

    /// <summary>Length:u32 and bytes.</summary>
    public ReadOnlySpan<byte> LongSlice(string field = AnyField) => Slice(U32(field), field);

    /// <summary>Length:u32 and bytes, as a part of the memory whose span is being read.</summary>
    public ReadOnlyMemory<byte> LongSliceOf(ReadOnlyMemory<byte> source)
    {
        var length = LongSlice().Length;
        return source.Slice(_offset - length, length);
    }

    /// <summary>Length:u32 and bytes. They are copied, unless the reader is <see cref="InPlace"/>.</summary>
    public ReadOnlyMemory<byte> LongMemory(string field) => LastRead(LongSlice(field).Length);

    /// <summary>The last bytes that were read. They are copied, unless the reader is <see cref="InPlace"/>.</summary>
    public readonly ReadOnlyMemory<byte> LastRead(int length) =>
        _memory.IsEmpty ? _source.Slice(_offset - length, length).ToArray() : _memory.Slice(_offset - length, length);

    /// <summary>Length:u32 and bytes, copied.</summary>
    public byte[] LongBytes(string field = AnyField) => LongSlice(field).ToArray();

    /// <summary>Reads a count:u32 of items, and checks that so many can fit into the rest.</summary>
    public int Count(int minItemBytes)
    {
        var count = U32();
        Require(count <= Remaining / minItemBytes, "its items are truncated");
        return (int)count;
    }

    public Hash128 Hash(string field = AnyField) => new(U64BigEndian(field), U64BigEndian(field));

    public ReadOnlySpan<byte> Rest()
    {
        var rest = _source[_offset..];
        _offset = _source.Length;
        return rest;
    }

    public ReadOnlySpan<byte> Utf8Slice(uint length, string field)
    {
        var slice = Slice(length, field);
        Require(Utf8.IsValid(slice), field, "is not valid UTF-8");
        return slice;
    }

    /// <summary>
    /// Consumes the next <paramref name="length"/> bytes, and returns a reader limited to them. Its offsets stay
    /// relative to the whole source.
    /// </summary>
    public SpanReader Narrow(uint length, string field)
    {
        Slice(length, field);
        return new SpanReader(_source[.._offset], _what)
        {
            _offset = _offset - (int)length,
            _memory = _memory,
            _isUntrusted = _isUntrusted,
        };
    }

    public readonly void Require([DoesNotReturnIf(false)] bool condition, string message)
    {
        if (!condition)
        {
            Fail(message);
        }
    }

    /// <summary>
    /// Throws unless the condition holds. The field and the message are separate, because joining them for every field
    /// that is read would cost more than reading it.
    /// </summary>
    private readonly void Require([DoesNotReturnIf(false)] bool condition, string field, string message)
    {
        if (!condition)
        {
            Fail($"{field} {message}");
        }
    }

    [DoesNotReturn, StackTraceHidden]
    private readonly void Fail(string why)
    {
        var message = $"{_what}: {why}, at offset {_offset}";
        throw _isUntrusted ? new InvalidDataException(message) : new ExpectationException(message);
    }
}
