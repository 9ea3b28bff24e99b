using System.Buffers;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Gathers the inserts and deletes of some revisions for a new <see cref="CountRun"/>.</summary>
internal sealed class CountedChanges
{
    private readonly ArrayBufferWriter<byte> _bytes = new();
    private readonly List<(int Offset, int Length, int Delta)> _keys = [];

    /// <summary>The weight of the changes added so far, including updates. Long keys weigh more.</summary>
    public long Count { get; private set; }

    public List<(byte[] From, byte[] To)> Clears { get; } = [];

    public long ClearedRows { get; private set; }

    /// <summary>The weight of a change log record, which is used to bound a run's memory.</summary>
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

            var length = RowKey.Write(
                _bytes.GetSpan(1 + record.Table.Length + record.Key.Length),
                record.Table,
                record.Key
            );
            _keys.Add((_bytes.WrittenCount, length, DeltaOf(record.Kind)));
            _bytes.Advance(length);
        }

        Count += WeightOf(record.Count, record.Offset);
    }

    public void WriteTo(CountRunWriter writer)
    {
        _keys.Sort((one, other) => KeyOf(one).SequenceCompareTo(KeyOf(other)));
        for (var at = 0; at < _keys.Count; )
        {
            var key = KeyOf(_keys[at]);
            var delta = 0;
            for (; at < _keys.Count && KeyOf(_keys[at]).SequenceEqual(key); at++)
            {
                delta += _keys[at].Delta;
            }

            writer.Add(key, delta);
        }
    }

    private ReadOnlySpan<byte> KeyOf((int Offset, int Length, int Delta) key) =>
        _bytes.WrittenSpan.Slice(key.Offset, key.Length);
}
