using RaftCluster.StateMachine.Copies;

namespace RaftCluster.StateMachine.Storage.Copies;

/// <content>Reading and removing the partitions of placed tables.</content>
public sealed partial class CopyStore
{
    private static readonly Comparer<byte[]> _ascending =
        Comparer<byte[]>.Create(static (one, other) => CompareKeys(one, other));

    private static readonly Comparer<byte[]> _descending =
        Comparer<byte[]>.Create(static (one, other) => CompareKeys(other, one));

    /// <summary>Reads the records of several partitions in the order of their keys.</summary>
    /// <param name="ranges">For each partition, the first place and the first that is beyond.</param>
    /// <param name="most">The most records.</param>
    /// <param name="mostBytes">It ends behind the record with which places and records have so many bytes.</param>
    /// <param name="descending">Whether to begin at the end.</param>
    public IReadOnlyList<KeptRow> ReadByKey(
        (byte[] From, byte[] To)[] ranges, int most, long mostBytes, bool descending)
    {
        var read = new List<KeptRow>();
        var standing = new PriorityQueue<int, byte[]>(descending ? _descending : _ascending);
        Enter();
        try
        {
            // A walk holds a block of each file, with whole records. So one walk serves all partitions.
            using var walk = new CopyWalk(_folder, _rocks.Handle, _rocks.Families[Rows], from: [0], to: [0]);
            for (var at = 0; at < ranges.Length; at++)
            {
                walk.Bound(ranges[at].From, ranges[at].To);
                if (walk.Begin(descending))
                {
                    standing.Enqueue(at, walk.Key.ToArray());
                }
            }

            var last = -1;
            while (read.Count < most && mostBytes > 0 && standing.TryDequeue(out var at, out var place))
            {
                if (at != last)
                {
                    walk.Bound(descending ? ranges[at].From : place, descending ? [.. place, 0] : ranges[at].To);
                    Invariant.Holds(walk.Begin(descending), "a walk finds a record again");
                    last = at;
                }

                read.Add(new KeptRow(place, Copy(walk.Value)));
                mostBytes -= place.Length + read[^1].Record.Length;
                if (walk.Move(descending))
                {
                    standing.Enqueue(at, walk.Key.ToArray());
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
        one.AsSpan(CopyKey.TableLength).SequenceCompareTo(other.AsSpan(CopyKey.TableLength));

    private void DropPartitions(long table)
    {
        if (table >= CopyKey.PlacedBefore)
        {
            return;
        }

        var (first, end) = (CopyKey.Partition(table, 0), CopyKey.Partition(table + 1, 0));
        DeleteFiles(CopyKey.Of(first, []), CopyKey.Of(end, []));
        _batch.DeleteRange(_rocks.Families[Rows], CopyKey.Of(first, []), CopyKey.Of(end, []));
        _batch.DeleteRange(_rocks.Families[Meta], CopyKey.NoteOf(first), CopyKey.NoteOf(end));
    }
}
