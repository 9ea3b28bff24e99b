using System.Buffers;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Gathers the inserts and deletes of some revisions for a new <see cref="CountRun"/>: a sorted list of the keys that
/// those revisions added or removed, from which the rows of a range are counted without a scan.
/// </summary>
internal sealed class CountedChanges
{
    // The row keys one after another, and for each its position there and its delta: +1 for an insert, -1 for a delete.
    private readonly ArrayBufferWriter<byte> _bytes = new();
    private readonly List<(int Offset, int Length, int Delta)> _keys = [];

    /// <summary>
    /// The sum of <see cref="WeightOf"/> over the revisions added so far. The caller ends a run by it.
    /// </summary>
    public long Count { get; private set; }

    /// <summary>The ranges of row keys that were cleared. A clear removes a range without listing its keys.</summary>
    public List<(byte[] From, byte[] To)> Clears { get; } = [];

    /// <summary>How many rows those clears removed.</summary>
    public long ClearedRows { get; private set; }

    /// <summary>
    /// The weight of a change log record: its number of changes, or about its length in KiB if that is more. So long
    /// keys weigh more, and a limit on the weight bounds a run's memory.
    /// </summary>
    /// <param name="changes">How many changes the record has, including updates.</param>
    /// <param name="length">Its length in bytes.</param>
    public static long WeightOf(long changes, int length) => 1 + Math.Max(changes - 1, length / 1024);

    /// <summary>What a change does to the number of rows, unless it is a clear.</summary>
    public static int DeltaOf(ChangeOperation kind) =>
        kind switch
        {
            ChangeOperation.Insert => 1,
            ChangeOperation.Delete => -1,
            _ => 0,
        };

    /// <summary>The row keys of the clear at the reader's position.</summary>
    public static (byte[] From, byte[] To) RangeOf(in ChangeReader clear) =>
        RowKey.Range(clear.Table, new KeyRange(clear.Key.ToArray(), clear.End.ToArray()));

    /// <summary>Adds a revision. Only the first may have a clear.</summary>
    public void Add(ChangeReader record)
    {
        while (record.Next())
        {
            // An update changes no count, and system tables are not indexed.
            if (record.Kind == ChangeOperation.Update || !CountIndex.IsIndexed(record.Table))
            {
                continue;
            }

            if (record.Kind == ChangeOperation.Clear)
            {
                Clears.Add(RangeOf(record));
                ClearedRows += record.Size.Rows;
                continue;
            }

            // A row key is one byte for the length of the table's name, that name, and the key.
            var rowKeyLength = 1 + record.Table.Length + record.Key.Length;
            var length = RowKey.Write(_bytes.GetSpan(rowKeyLength), record.Table, record.Key);
            _keys.Add((_bytes.WrittenCount, length, DeltaOf(record.Kind)));
            _bytes.Advance(length);
        }

        // After the last change, the reader's offset is the record's length.
        Count += WeightOf(changes: record.Count, length: record.Offset);
    }

    /// <summary>Writes the keys in order, each once, with the sum of its deltas.</summary>
    public void WriteTo(CountRunWriter writer)
    {
        int[] order = [.. Enumerable.Range(0, _keys.Count)];
        new KeySort().Sort(order, KeyAt);
        for (var at = 0; at < order.Length; )
        {
            var key = KeyAt(order[at]);
            var delta = 0;
            for (; at < order.Length && KeyAt(order[at]).SequenceEqual(key); at++)
            {
                delta += _keys[order[at]].Delta;
            }

            writer.Add(key, delta);
        }
    }

    private ReadOnlySpan<byte> KeyAt(int at) => _bytes.WrittenSpan.Slice(_keys[at].Offset, _keys[at].Length);
}
