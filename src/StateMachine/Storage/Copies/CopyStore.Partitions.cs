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
    /// <param name="ranges">For each partition, the inclusive start and the exclusive end, as storage keys.</param>
    /// <param name="most">The maximum number of records.</param>
    /// <param name="mostBytes">
    /// The read stops after the record that brings the total bytes of keys and records to this limit.
    /// </param>
    /// <param name="descending">Whether to begin at the end.</param>
    /// <param name="gaps">The known empty ranges, which save seeks. This read adds those that it finds.</param>
    public IReadOnlyList<KeptRow> ReadByKey(
        (byte[] From, byte[] To)[] ranges, int most, long mostBytes, bool descending, IKeyGaps gaps)
    {
        var read = new List<KeptRow>();

        // A merge of the partitions. Each is queued by the key of its next record, or by a bound of that key which no
        // seek has confirmed yet.
        var standing = new PriorityQueue<(int At, bool IsBound), byte[]>(descending ? _descending : _ascending);
        var left = ranges.ToArray();
        Enter();
        try
        {
            // An iterator holds one block of each file, with complete records, so all partitions share one iterator to
            // save memory.
            using var walk = new CopyWalk(_folder, _rocks.Handle, _rocks.Families[Rows], from: [0], to: [0]);
            var last = -1;
            for (var at = 0; at < left.Length; at++)
            {
                if (gaps.Narrow(left[at].From, left[at].To, descending) is not { } rest)
                {
                    Stand(at, Seek(at));
                }
                else if (rest.From.AsSpan().SequenceCompareTo(rest.To) < 0)
                {
                    left[at] = rest;
                    standing.Enqueue((at, IsBound: true), descending ? rest.To : rest.From);
                }
            }

            while (read.Count < most && mostBytes > 0 && standing.TryDequeue(out var next, out var place))
            {
                var at = next.At;
                if (next.IsBound)
                {
                    Stand(at, Seek(at));
                    continue;
                }

                left[at] = descending ? (left[at].From, [.. place, 0]) : (place, left[at].To);
                Invariant.Holds(at == last || Seek(at), "a walk finds a record again");
                read.Add(new KeptRow(place, Copy(walk.Value)));
                mostBytes -= place.Length + read[^1].Record.Length;
                left[at] = descending ? (left[at].From, place) : ([.. place, 0], left[at].To);
                Stand(at, walk.Move(descending));
            }

            foreach (var ((at, _), place) in standing.UnorderedItems.Where(one => !one.Element.IsBound))
            {
                gaps.Add(descending ? [.. place, 0] : left[at].From, descending ? left[at].To : place);
            }

            bool Seek(int at)
            {
                last = at;
                walk.Bound(left[at].From, left[at].To);
                return walk.Begin(descending);
            }

            void Stand(int at, bool hasRecord)
            {
                if (hasRecord)
                {
                    standing.Enqueue((at, IsBound: false), walk.Key.ToArray());
                }
                else
                {
                    gaps.Add(left[at].From, left[at].To);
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

        var first = CopyKey.Partition(table, 0);
var end = CopyKey.Partition(table + 1, 0);
        DeleteFiles(CopyKey.Of(first, []), CopyKey.Of(end, []));
        _batch.DeleteRange(_rocks.Families[Rows], CopyKey.Of(first, []), CopyKey.Of(end, []));
        _batch.DeleteRange(_rocks.Families[Meta], CopyKey.NoteOf(first), CopyKey.NoteOf(end));
    }
}
