using System.Buffers;
using System.Buffers.Binary;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Writes a <see cref="CountRun"/>: the sorted keys that a span of revisions added (+1) or removed (-1). Summing those
/// deltas counts rows without scanning them. The run's record comes last, so readers see all of it or nothing.
/// </summary>
/// <remarks>
/// The keys are stored in blocks, each under its last key:
/// <code>
/// block = sum of the deltas in earlier blocks:i64, key × n
/// key   = 2 × bytes shared with the key before + (1 if it was removed), length of the rest, rest
/// </code>
/// </remarks>
internal sealed class CountRunWriter(Database database, CountRun run) : IDisposable
{
    /// <summary>A batch of this size delays the writes of entries by well under a millisecond.</summary>
    private const int MaxBytesInBatch = 256 << 10;

    private readonly byte[] _blockKeyPrefix = run.Name(CountRun.BlockPrefix);
    private readonly ArrayBufferWriter<byte> _block = new();
    private readonly WriteBatch _batch = new();

    // The previous key of the current block.
    private byte[] _lastKey = new byte[64];
    private int _lastKeyLength;

    // The totals of the run so far: its keys, the sum of their deltas, and the length of its blocks.
    private long _keys;
    private long _sum;
    private long _bytes;

    /// <summary>Adds a key, which is greater than the one before.</summary>
    /// <param name="delta">1 when it was added, -1 when it was removed, 0 for both.</param>
    public void Add(ReadOnlySpan<byte> rowKey, int delta)
    {
        if (delta == 0)
        {
            return;
        }

        Expect.That(delta is 1 or -1, "insertions and deletions of a key must alternate");
        if (_block.WrittenCount == 0)
        {
            BinaryPrimitives.WriteInt64LittleEndian(_block.GetSpan(sizeof(long)), _sum);
            _block.Advance(sizeof(long));
        }

        var shared = rowKey.CommonPrefixLength(_lastKey.AsSpan(0, _lastKeyLength));
        WriteVarint((2 * shared) + (delta < 0 ? 1 : 0));
        WriteVarint(rowKey.Length - shared);
        _block.Write(rowKey[shared..]);
        RowKey.EnsureCapacity(ref _lastKey, rowKey.Length);
        rowKey.CopyTo(_lastKey);
        _lastKeyLength = rowKey.Length;
        _keys++;
        _sum += delta;
        if (_block.WrittenCount >= database.Options.CountBlockBytes)
        {
            EndBlock();
        }
    }

    /// <summary>Writes the run's record, which makes the run visible.</summary>
    public CountRun Finish()
    {
        EndBlock();
        var complete = run with { Keys = _keys, Sum = _sum, Bytes = _bytes };
        if (complete.Start == 0)
        {
            // A run also lists the key ranges that its revisions deleted at once (Clears), so that a count ignores the
            // earlier runs' keys in them. A run that starts at revision 0 has no earlier runs, and needs no such list.
            complete = complete with
            {
                Clears = [],
                ClearedRows = 0,
            };
        }

        database.Put(_batch, Family.Meta, complete.Name(CountRun.RunPrefix), complete.Write());
        database.Write(_batch);
        return complete;
    }

    public void Dispose() => _batch.Dispose();

    private void EndBlock()
    {
        if (_block.WrittenCount == 0)
        {
            return;
        }

        database.Put(
            _batch,
            Family.Meta,
            [.. _blockKeyPrefix, .. _lastKey.AsSpan(0, _lastKeyLength)],
            _block.WrittenSpan
        );
        _bytes += _block.WrittenCount;
        // The first key of the next block shares no bytes, so that each block can be read by itself.
        _lastKeyLength = 0;
        _block.ResetWrittenCount();
        if (_batch.Bytes.Length >= MaxBytesInBatch)
        {
            database.Write(_batch);
            _batch.Clear();
        }
    }

    /// <summary>
    /// Writes a varint of up to 5 bytes: 7 bits a byte, the lowest first. The high bit says that more follow.
    /// </summary>
    private void WriteVarint(int length)
    {
        var target = _block.GetSpan(5);
        var at = 0;
        for (; length >= 0x80; length >>= 7)
        {
            target[at++] = (byte)(length | 0x80);
        }

        target[at] = (byte)length;
        _block.Advance(at + 1);
    }
}
