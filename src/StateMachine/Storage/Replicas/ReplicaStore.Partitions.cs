using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.StateMachine.Storage.Replicas;

/// <content>
/// The class stores this node's replica of the tables without a leader, in RocksDB (<c>_rocks</c>), which stays open
/// between <c>Enter</c> and <c>Leave</c>. <c>Rows</c> and <c>Meta</c> are its column families, and <c>_batch</c>
/// collects the changes of the entry that is being applied.
/// <para>
/// This part reads and removes the partitions of placed tables. A storage key is a partition id followed by the row's
/// key, so listing a table in key order must merge its partitions. If partition 1 has the keys a and d, and partition
/// 2 has b and c, the listing reads from 1, 2, 2 and 1. A gap is a range of storage keys that is known to be empty.
/// </para>
/// </content>
public sealed partial class ReplicaStore
{
    private static readonly Comparer<byte[]> _ascending = Comparer<byte[]>.Create(
        static (left, right) => CompareKeys(left, right)
    );

    private static readonly Comparer<byte[]> _descending = Comparer<byte[]>.Create(
        static (left, right) => CompareKeys(right, left)
    );

    /// <summary>Reads the records of several partitions in the order of their keys.</summary>
    /// <param name="ranges">For each partition, the inclusive start and the exclusive end, as storage keys.</param>
    /// <param name="maxBytes">
    /// The read stops after the record that brings the total bytes of keys and records to this limit.
    /// </param>
    /// <param name="gaps">The known empty ranges, which save seeks. This read adds those that it finds.</param>
    public IReadOnlyList<StoredReplicaRow> ReadByKey(
        (byte[] From, byte[] To)[] ranges,
        int max,
        long maxBytes,
        bool descending,
        IKeyGaps gaps
    )
    {
        Enter();
        try
        {
            // An iterator holds one block of each file, with complete records, so all partitions share one iterator to
            // save memory. Its bounds here are placeholders: each seek sets those of one partition.
            using var iterator = new ReplicaIterator(_folder, _rocks.Handle, _rocks.Families[Rows], from: [0], to: [0]);
            var merge = new PartitionMerge(iterator, [.. ranges], descending, gaps);
            merge.QueueFirstHeads();
            var records = merge.Read(max, maxBytes);
            merge.RecordGapsBeforeUnreadHeads();
            return records;
        }
        finally
        {
            Leave();
        }
    }

    /// <summary>Compares two storage keys by their row keys, ignoring their partitions.</summary>
    private static int CompareKeys(byte[] left, byte[] right) =>
        left.AsSpan(StorageKeys.PrefixLength).SequenceCompareTo(right.AsSpan(StorageKeys.PrefixLength));

    /// <summary>Removes the rows and the metadata of all partitions that a dropped table may have had.</summary>
    private void DropPartitions(long table)
    {
        // A table with such a high id can't be a placed one.
        if (table >= StorageKeys.PlacedTableIdLimit)
        {
            return;
        }

        // The partition ids of a table are consecutive, so they end where those of the next table id would start.
        var first = StorageKeys.Partition(table, 0);
        var end = StorageKeys.Partition(table + 1, 0);
        DeleteFiles(StorageKeys.Of(first, []), StorageKeys.Of(end, []));
        _batch.DeleteRange(_rocks.Families[Rows], StorageKeys.Of(first, []), StorageKeys.Of(end, []));
        _batch.DeleteRange(_rocks.Families[Meta], StorageKeys.MetadataKeyOf(first), StorageKeys.MetadataKeyOf(end));
    }

    /// <summary>
    /// One merge of several partitions by row key. The head of a partition is its next unread record. A queue has the
    /// heads of all partitions, and the first of them is the next record of the merge.
    /// </summary>
    /// <param name="iterator">The iterator that all partitions share.</param>
    /// <param name="unread">For each partition, the range of storage keys that is still to be read.</param>
    /// <param name="gaps">The ranges that are known to be empty.</param>
    private sealed class PartitionMerge(
        ReplicaIterator iterator,
        (byte[] From, byte[] To)[] unread,
        bool descending,
        IKeyGaps gaps
    )
    {
        // Each partition is queued by the storage key of its head. With NeedsSeek, no seek has found the head yet, and
        // the key is only the earliest that the head can have. The seek is saved if the read ends before that key.
        private readonly PriorityQueue<(int Partition, bool NeedsSeek), byte[]> _heads = new(
            descending ? _descending : _ascending
        );

        // The partition that the iterator is in, as an index of the ranges; -1 before the first seek.
        private int _iteratorPartition = -1;

        public void QueueFirstHeads()
        {
            for (var partition = 0; partition < unread.Length; partition++)
            {
                if (gaps.Narrow(unread[partition].From, unread[partition].To, descending) is not { } afterGap)
                {
                    // No gap is known at the start of the range, so only a seek can find the head.
                    QueueHead(partition, Seek(partition));
                    continue;
                }

                // The head is behind the gap. If the gap covers the whole range, there is none.
                var hasKeysAfterGap = afterGap.From.AsSpan().SequenceCompareTo(afterGap.To) < 0;
                if (hasKeysAfterGap)
                {
                    unread[partition] = afterGap;
                    _heads.Enqueue((partition, NeedsSeek: true), descending ? afterGap.To : afterGap.From);
                }
            }
        }

        /// <summary>Takes heads from the queue until it is empty, or a limit is reached.</summary>
        public List<StoredReplicaRow> Read(int max, long maxBytes)
        {
            var records = new List<StoredReplicaRow>();
            while (records.Count < max && maxBytes > 0 && _heads.TryDequeue(out var head, out var storageKey))
            {
                if (head.NeedsSeek)
                {
                    // The real head may come after those of other partitions, so it goes through the queue again.
                    QueueHead(head.Partition, Seek(head.Partition));
                    continue;
                }

                var record = TakeHead(head.Partition, storageKey);
                records.Add(new StoredReplicaRow(storageKey, record));
                maxBytes -= storageKey.Length + record.Length;
            }

            return records;
        }

        /// <summary>Saves the next read from seeking again the heads that this one found and did not return.</summary>
        public void RecordGapsBeforeUnreadHeads()
        {
            foreach (var ((partition, needsSeek), storageKey) in _heads.UnorderedItems)
            {
                if (!needsSeek)
                {
                    var (from, to) = unread[partition];
                    gaps.Add(descending ? KeyAfter(storageKey) : from, descending ? to : storageKey);
                }
            }
        }

        /// <summary>The smallest key that is greater than a key.</summary>
        private static byte[] KeyAfter(byte[] storageKey) => [.. storageKey, 0];

        /// <summary>Returns the record of a partition's head, and queues the partition's next head.</summary>
        private byte[] TakeHead(int partition, byte[] storageKey)
        {
            // Let the range start at the head, so that a seek returns to it if the iterator is in another partition.
            var (from, to) = unread[partition];
            unread[partition] = descending ? (from, KeyAfter(storageKey)) : (storageKey, to);
            var isOnHead = partition == _iteratorPartition || Seek(partition);
            Invariant.Holds(isOnHead, "the iterator must find a queued record again");
            var record = ToManagedArray(iterator.Value);

            // Now let it start behind the head.
            unread[partition] = descending ? (from, storageKey) : (KeyAfter(storageKey), to);
            QueueHead(partition, iterator.Move(descending));
            return record;
        }

        /// <summary>Moves the iterator to a partition's first unread record; false if there is none.</summary>
        private bool Seek(int partition)
        {
            _iteratorPartition = partition;
            iterator.SetBounds(unread[partition].From, unread[partition].To);
            return iterator.Start(descending);
        }

        /// <summary>Queues the iterator's record. Without one, the rest of the partition's range is a gap.</summary>
        private void QueueHead(int partition, bool hasRecord)
        {
            if (hasRecord)
            {
                _heads.Enqueue((partition, NeedsSeek: false), iterator.Key.ToArray());
            }
            else
            {
                gaps.Add(unread[partition].From, unread[partition].To);
            }
        }
    }
}
