using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.StateMachine.Storage.Replicas;

/// <content>Reading and removing the partitions of placed tables.</content>
public sealed partial class ReplicaStore
{
    private static readonly Comparer<byte[]> _ascending = Comparer<byte[]>.Create(
        static (one, other) => CompareKeys(one, other)
    );

    private static readonly Comparer<byte[]> _descending = Comparer<byte[]>.Create(
        static (one, other) => CompareKeys(other, one)
    );

    /// <summary>Reads the records of several partitions in the order of their keys.</summary>
    /// <param name="ranges">For each partition, the inclusive start and the exclusive end, as storage keys.</param>
    /// <param name="max">The maximum number of records.</param>
    /// <param name="maxBytes">
    /// The read stops after the record that brings the total bytes of keys and records to this limit.
    /// </param>
    /// <param name="descending">Whether to begin at the end.</param>
    /// <param name="gaps">The known empty ranges, which save seeks. This read adds those that it finds.</param>
    public IReadOnlyList<StoredReplicaRow> ReadByKey(
        (byte[] From, byte[] To)[] ranges,
        int max,
        long maxBytes,
        bool descending,
        IKeyGaps gaps
    )
    {
        var read = new List<StoredReplicaRow>();

        // A merge of the partitions. Each is queued by the key of its next record, or by a bound of that key which no
        // seek has confirmed yet.
        var heads = new PriorityQueue<(int At, bool IsBound), byte[]>(descending ? _descending : _ascending);
        var remaining = ranges.ToArray();
        Enter();
        try
        {
            // An iterator holds one block of each file, with complete records, so all partitions share one iterator to
            // save memory.
            using var iterator = new ReplicaIterator(_folder, _rocks.Handle, _rocks.Families[Rows], from: [0], to: [0]);
            var last = -1;
            // 1. Queue the head of each partition. If its range starts with a known gap, the end of the gap serves as a
            // bound.
            for (var at = 0; at < remaining.Length; at++)
            {
                if (gaps.Narrow(remaining[at].From, remaining[at].To, descending) is not { } rest)
                {
                    Enqueue(at, Seek(at));
                }
                else if (rest.From.AsSpan().SequenceCompareTo(rest.To) < 0)
                {
                    remaining[at] = rest;
                    heads.Enqueue((at, IsBound: true), descending ? rest.To : rest.From);
                }
            }

            // 2. Take the first head. Replace a bound by a seek; otherwise read the record, and queue the partition's
            // next one.
            while (read.Count < max && maxBytes > 0 && heads.TryDequeue(out var next, out var storageKey))
            {
                var at = next.At;
                if (next.IsBound)
                {
                    Enqueue(at, Seek(at));
                    continue;
                }

                // The iterator may be in another partition now, so narrow the range to start at this record, and seek
                // again.
                remaining[at] = descending ? (remaining[at].From, [.. storageKey, 0]) : (storageKey, remaining[at].To);
                Invariant.Holds(at == last || Seek(at), "the iterator finds a queued record again");
                read.Add(new StoredReplicaRow(storageKey, ToManagedArray(iterator.Value)));
                maxBytes -= storageKey.Length + read[^1].Record.Length;
                remaining[at] = descending ? (remaining[at].From, storageKey) : ([.. storageKey, 0], remaining[at].To);
                Enqueue(at, iterator.Move(descending));
            }

            // 3. Record the gaps before the heads that were found and not read, for the next call.
            foreach (var ((at, _), storageKey) in heads.UnorderedItems.Where(one => !one.Element.IsBound))
            {
                gaps.Add(
                    descending ? [.. storageKey, 0] : remaining[at].From,
                    descending ? remaining[at].To : storageKey
                );
            }

            bool Seek(int at)
            {
                last = at;
                iterator.SetBounds(remaining[at].From, remaining[at].To);
                return iterator.Start(descending);
            }

            void Enqueue(int at, bool hasRecord)
            {
                if (hasRecord)
                {
                    heads.Enqueue((at, IsBound: false), iterator.Key.ToArray());
                }
                else
                {
                    gaps.Add(remaining[at].From, remaining[at].To);
                }
            }
        }
        finally
        {
            Leave();
        }

        return read;
    }

    private static int CompareKeys(byte[] one, byte[] other) =>
        one.AsSpan(StorageKeys.PrefixLength).SequenceCompareTo(other.AsSpan(StorageKeys.PrefixLength));

    private void DropPartitions(long table)
    {
        if (table >= StorageKeys.PlacedTableIdLimit)
        {
            return;
        }

        var first = StorageKeys.Partition(table, 0);
        var end = StorageKeys.Partition(table + 1, 0);
        DeleteFiles(StorageKeys.Of(first, []), StorageKeys.Of(end, []));
        _batch.DeleteRange(_rocks.Families[Rows], StorageKeys.Of(first, []), StorageKeys.Of(end, []));
        _batch.DeleteRange(_rocks.Families[Meta], StorageKeys.MetadataKeyOf(first), StorageKeys.MetadataKeyOf(end));
    }
}
