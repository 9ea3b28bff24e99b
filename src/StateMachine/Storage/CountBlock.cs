using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Reads the blocks of a <see cref="CountRun"/>: the sorted row keys that a span of revisions added (+1) or removed
/// (-1). Summing those deltas counts the rows of a range without scanning them. The two numbers of a key are varints:
/// 7 bits a byte, the lowest first.
/// <code>
/// block = sum of the run's earlier blocks:i64, key × n
/// key   = 2 × bytes shared with the key before + (1 if it was removed), length of the rest, rest
/// </code>
/// </summary>
internal sealed class CountBlock
{
    private byte[] _bytes = [];
    private byte[] _key = new byte[64];
    private int _length;
    private int _offset;
    private int _keyLength;

    /// <summary>The row key; valid until the next move.</summary>
    public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

    /// <summary>1 when the key was added, -1 when it was removed.</summary>
    public int Delta { get; private set; }

    /// <summary>Loads a block, and stops before its first key.</summary>
    /// <returns>The sum of the deltas in the run's earlier blocks.</returns>
    public long Load(ReadOnlySpan<byte> block)
    {
        RowKey.EnsureCapacity(ref _bytes, block.Length);
        block.CopyTo(_bytes);
        _length = block.Length;
        _offset = sizeof(long);
        return BinaryPrimitives.ReadInt64LittleEndian(block);
    }

    /// <summary>Moves to the next key; false after the block's last.</summary>
    public bool Next()
    {
        if (_offset >= _length)
        {
            return false;
        }

        var head = ReadVarint();
        var sharedLength = head >> 1;
        var restLength = ReadVarint();
        Delta = (head & 1) == 0 ? 1 : -1;
        _keyLength = sharedLength + restLength;
        // The buffer still holds the previous key, also after growing, so the shared bytes are in place.
        RowKey.EnsureCapacity(ref _key, _keyLength);
        _bytes.AsSpan(_offset, restLength).CopyTo(_key.AsSpan(sharedLength));
        _offset += restLength;
        return true;
    }

    private int ReadVarint()
    {
        var length = 0;
        for (var shift = 0; ; shift += 7)
        {
            var next = _bytes[_offset++];
            length |= (next & 0x7F) << shift;
            if (next < 0x80)
            {
                return length;
            }
        }
    }
}
