namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// Maps each synced entry's index to its segment and offset. The segments are in order, and their ranges of indexes
/// follow each other without a gap. Guarded by the log's lock.
/// </summary>
internal sealed class LogIndex
{
    private readonly List<Segment> _segments = [];

    public IReadOnlyList<Segment> Segments => _segments;

    /// <summary>
    /// Appends a segment. The previous one gets no more entries, so sealing it frees its spare memory.
    /// </summary>
    public void Add(Segment segment)
    {
        if (_segments.Count > 0)
        {
            _segments[^1].Seal();
        }

        _segments.Add(segment);
    }

    /// <summary>Records a written entry, which replaces all entries at and after its index.</summary>
    public void Put(long index, Segment segment, uint offset)
    {
        TruncateFrom(index);
        if (_segments[^1] != segment)
        {
            Add(segment);
        }

        segment.Add(index, offset);
    }

    /// <summary>
    /// Forgets the entries at and after an index. A segment that so loses all of its entries stays in the list.
    /// </summary>
    public void TruncateFrom(long index)
    {
        for (var i = _segments.Count - 1; i >= 0; i--)
        {
            var segment = _segments[i];
            segment.TruncateFrom(index);
            if (segment.Count > 0)
            {
                return;
            }
        }
    }

    /// <summary>The segment that contains <paramref name="index"/>; null if there is none.</summary>
    public Segment? Find(long index)
    {
        var low = 0;
        var high = _segments.Count - 1;
        while (low <= high)
        {
            var middle = (low + high) >>> 1;
            // A segment whose entries were all replaced has no range to compare with, so use the next one that has.
            var probe = middle;
            while (probe < high && _segments[probe].Count == 0)
            {
                probe++;
            }

            var segment = _segments[probe];
            if (segment.Count == 0 || index < segment.First)
            {
                high = middle - 1;
            }
            else if (index > segment.Last)
            {
                low = probe + 1;
            }
            else
            {
                return segment;
            }
        }

        return null;
    }

    public IReadOnlyList<Segment> RemoveAll()
    {
        Segment[] removed = [.. _segments];
        _segments.Clear();
        return removed;
    }

    /// <summary>
    /// The highest index below which whole segments could be dropped so that at least <paramref name="bytes"/> of
    /// records are left; 0 when there are not more than that.
    /// </summary>
    public long FirstIndexRetaining(long bytes)
    {
        for (var i = _segments.Count - 1; i > 0; i--)
        {
            bytes -= _segments[i].RecordBytes;
            if (bytes <= 0 && _segments[i].Count > 0)
            {
                return _segments[i].First;
            }
        }

        return 0;
    }

    public long BytesFrom(long index)
    {
        var bytes = 0L;
        for (var i = _segments.Count - 1; i >= 0; i--)
        {
            var segment = _segments[i];
            if (segment.Count == 0 || segment.First >= index)
            {
                bytes += segment.RecordBytes;
                continue;
            }

            // This segment starts before the index, so only its records from there on count.
            return bytes + (index <= segment.Last ? segment.End - segment.OffsetOf(index) : 0);
        }

        return bytes;
    }

    public bool HasBefore(long index) => CountBefore(index) > 0;

    /// <summary>
    /// Removes and returns the oldest segments that have no entry at or after <paramref name="index"/>; never the
    /// newest segment.
    /// </summary>
    public IReadOnlyList<Segment> RemoveBefore(long index)
    {
        var count = CountBefore(index);
        if (count == 0)
        {
            return [];
        }

        var removed = _segments.GetRange(0, count);
        _segments.RemoveRange(0, count);
        return removed;
    }

    private int CountBefore(long index)
    {
        var count = 0;
        while (count < _segments.Count - 1 && (_segments[count].Count == 0 || _segments[count].Last < index))
        {
            count++;
        }

        return count;
    }
}
