using System.Buffers;
using System.Buffers.Binary;

namespace RaftCluster.Node.Features.Etcd.Snapshots;

internal enum BoltPageKind : ushort
{
    Branch = 1,
    Leaf = 2,
    Meta = 4,
    Free = 16,
}

/// <summary>
/// Writes the consecutive pages of a <see cref="BoltFile"/> into a buffer. That is a B+ tree in the format of bbolt,
/// etcd's storage engine.
/// </summary>
internal sealed class BoltPages
{
    /// <summary>The length of a page. Longer content overflows into the following pages.</summary>
    public const int Length = 4096;

    public const int HeaderLength = 16;

    /// <summary>The length of the descriptor that a page has for each row or child, in addition to its bytes.</summary>
    public const int ElementLength = 16;

    private readonly ArrayBufferWriter<byte> _output = new(128 << 10);

    /// <summary>The offset in the buffer at which the current page ends, with its overflow pages.</summary>
    private int _end;

    public ulong Count { get; private set; }

    /// <summary>The bytes written since the last <see cref="Clear"/>.</summary>
    public ReadOnlyMemory<byte> Written => _output.WrittenMemory;

    /// <summary>How long a page is without the bytes of its rows or children.</summary>
    public static int OverheadOf(int elements) => HeaderLength + (elements * ElementLength);

    /// <summary>Discards the buffered bytes, after the caller has consumed them.</summary>
    public void Clear() => _output.ResetWrittenCount();

    /// <summary>Begins a page.</summary>
    /// <param name="bytes">How many bytes these have.</param>
    /// <returns>The page's number.</returns>
    public ulong Begin(BoltPageKind kind, int elements, int bytes)
    {
        var number = Count;
        var pages = Math.Max(1, (OverheadOf(elements) + bytes + Length - 1) / Length);
        _end = _output.WrittenCount + (pages * Length);
        Count += (ulong)pages;

        // The header: the page number, the kind, the number of elements, and the number of overflow pages.
        U64(number);
        BinaryPrimitives.WriteUInt16LittleEndian(_output.GetSpan(sizeof(ushort)), (ushort)kind);
        _output.Advance(sizeof(ushort));
        BinaryPrimitives.WriteUInt16LittleEndian(_output.GetSpan(sizeof(ushort)), checked((ushort)elements));
        _output.Advance(sizeof(ushort));
        U32((uint)(pages - 1));
        return number;
    }

    /// <summary>Ends a page, and fills the rest of it with zeros.</summary>
    public void End()
    {
        var left = _end - _output.WrittenCount;
        _output.GetSpan(left)[..left].Clear();
        _output.Advance(left);
    }

    public void U32(uint value)
    {
        BinaryPrimitives.WriteUInt32LittleEndian(_output.GetSpan(sizeof(uint)), value);
        _output.Advance(sizeof(uint));
    }

    public void U64(ulong value)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(_output.GetSpan(sizeof(ulong)), value);
        _output.Advance(sizeof(ulong));
    }

    public void Bytes(ReadOnlySpan<byte> bytes) => _output.Write(bytes);
}
