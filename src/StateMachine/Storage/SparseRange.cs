namespace RaftCluster.StateMachine.Storage;

/// <summary>A range of row keys of which RocksDB has only a few. It is valid until the next write to RocksDB.</summary>
internal sealed class SparseRange
{
    private const int MaxKeys = 500;
    private const int MaxTombstonesInRow = 100;

    private readonly byte[] _from;
    private readonly byte[] _to;
    private readonly HashSet<byte[]> _stored = new(KeysByBytes.Instance);

    private SparseRange(byte[] from, byte[] to) => (_from, _to) = (from, to);

    /// <summary>Reads the keys of a range, whose end is exclusive; null if it has many keys or tombstones.</summary>
    public static SparseRange? TryRead(Database database, byte[] from, byte[] to)
    {
        var range = new SparseRange(from, to);
        using var cursor = new Cursor(database, Family.Rows, snapshot: 0, from, to, maxTombstones: MaxTombstonesInRow);
        for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
        {
            if (range._stored.Count == MaxKeys)
            {
                return null;
            }

            range._stored.Add(cursor.Key.ToArray());
        }

        return cursor.HasGivenUp ? null : range;
    }

    /// <summary>Whether a key is in the range, and RocksDB does not have it.</summary>
    public bool Lacks(ReadOnlySpan<byte> rowKey) =>
        rowKey.SequenceCompareTo(_from) >= 0
        && rowKey.SequenceCompareTo(_to) < 0
        && (_stored.Count == 0 || !_stored.GetAlternateLookup<ReadOnlySpan<byte>>().Contains(rowKey));
}
