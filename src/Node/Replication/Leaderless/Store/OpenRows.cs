using RaftCluster.StateMachine.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// An in-memory index of the rows of a replica that have several versions, so that listing conflicts needs no full
/// scan. After a start, each partition is scanned once to fill it. A partition with more such rows than fit is scanned
/// for each request instead.
/// </summary>
/// <param name="mostBytes">The memory limit.</param>
internal sealed class OpenRows(long mostBytes = 16 << 20)
{
    /// <summary>The approximate memory of an entry, apart from its key.</summary>
    private const int Overhead = 72;

    private readonly Lock _gate = new();
    private readonly SortedSet<byte[]> _places = new(PlaceComparer.Instance);
    private readonly HashSet<long> _whole = [];
    private readonly Dictionary<long, long> _found = [];
    private readonly HashSet<long> _overflowed = [];
    private long _bytes;
    private long _lapses;
    private volatile int _count;

    /// <summary>How many rows are indexed.</summary>
    public int Count => _count;

    /// <summary>How often a row of a table has acquired several versions.</summary>
    public long FoundIn(long table)
    {
        lock (_gate)
        {
            return _found.GetValueOrDefault(table);
        }
    }

    /// <summary>Whether a partition was scanned completely.</summary>
    public bool IsWhole(long partition)
    {
        lock (_gate)
        {
            return _whole.Contains(partition);
        }
    }

    /// <summary>Updates the index for a row's new record. Called once the store has it.</summary>
    public void Follow(byte[] place, ReadOnlyMemory<byte> record)
    {
        var isOpen = CopyRecord.CountOf(record.Span) > 1;
        if (!isOpen && _count == 0)
        {
            return;
        }

        lock (_gate)
        {
            if (isOpen ? Add(place) : Remove(place))
            {
                var table = CopyKey.TableOf(place);
                _found[table] = _found.GetValueOrDefault(table) + (isOpen ? 1 : 0);
            }
        }
    }

    /// <summary>Scans a partition to fill the index, unless that was done.</summary>
    public void Fill(LocalCopy copy, long partition, CancellationToken stop)
    {
        var from = CopyKey.Of(partition, []);
var to = CopyKey.Of(partition + 1, []);
        var lapses = Volatile.Read(ref _lapses);
        while (!IsWhole(partition) && copy.Read(from, to, 1000, 4 << 20) is { Count: > 0 } page)
        {
            stop.ThrowIfCancellationRequested();
            foreach (var row in page.Where(static row => CopyRecord.CountOf(row.Record) > 1))
            {
                Add(row.Place);
                if (CopyRecord.CountOf(copy.Find(row.Place).Span) <= 1)
                {
                    // It was written since the page was read.
                    Follow(row.Place, default);
                }
            }

            from = [.. page[^1].Place, 0];
        }

        lock (_gate)
        {
            // If the overflow flags were cleared meanwhile, rows of this scan may be missing unnoticed.
            if (lapses == _lapses)
            {
                _whole.Add(partition);
            }
        }
    }

    /// <summary>The first rows with several versions in a range of one partition.</summary>
    public byte[][] First(LocalCopy copy, PlaceRange range, int most)
    {
        var partition = CopyKey.PartitionOf(range.From);
        Fill(copy, partition, CancellationToken.None);
        lock (_gate)
        {
            if (_whole.Contains(partition) && !_overflowed.Contains(partition))
            {
                return [.. _places.GetViewBetween(range.From, range.To).Take(most)];
            }
        }

        var found = new List<byte[]>();
        while (found.Count < most && !range.IsEmpty)
        {
            var page = CopyPage.Read(copy, range);
            found.AddRange(
                page.Rows.Where(static row => CopyRecord.CountOf(row.Record) > 1).Select(static row => row.Place));
            range = range.Behind(page.Range);
        }

        return [.. found.Take(most)];
    }

    /// <summary>Removes a dropped table.</summary>
    public void Drop(long table)
    {
        lock (_gate)
        {
            _places.RemoveWhere(place => CopyKey.TableOf(place) == table);
            _count = _places.Count;
_bytes = _places.Sum(place => (long)Overhead + place.Length);
            _whole.RemoveWhere(partition => CopyKey.TableOf(partition) == table);
            _overflowed.RemoveWhere(partition => CopyKey.TableOf(partition) == table);
        }
    }

    /// <returns>Whether the row was not yet in the index.</returns>
    private bool Add(byte[] place)
    {
        lock (_gate)
        {
            if (_places.Contains(place))
            {
                return false;
            }

            if (_bytes >= mostBytes)
            {
                _overflowed.Add(CopyKey.PartitionOf(place));
                return true;
            }

            _places.Add(place);
            _count = _places.Count;
_bytes = _bytes + Overhead + place.Length;
            return true;
        }
    }

    /// <summary>Called under the lock.</summary>
    private bool Remove(byte[] place)
    {
        if (!_places.Remove(place))
        {
            return false;
        }

        _count = _places.Count;
_bytes = _bytes - Overhead - place.Length;
        if (_bytes < mostBytes / 2 && _overflowed.Count > 0)
        {
            // There is capacity again, so the overflowed partitions are scanned once more.
            _whole.ExceptWith(_overflowed);
            _overflowed.Clear();
            _lapses++;
        }

        return true;
    }
}
