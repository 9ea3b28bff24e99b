namespace RaftCluster.Node.Consensus.Log;

/// <summary>
/// The term of every index in the log, and of the one before the first. Terms are stored as runs, because a term lasts
/// for many entries. Guarded by the log's lock.
/// </summary>
internal sealed class TermIndex
{
    // The first run begins at the floor, the index before the first entry; each later one has a higher term.
    private readonly List<(long First, long Term)> _runs;

    public TermIndex(long floor, long floorTerm)
    {
        _runs = [(floor, floorTerm)];
        Last = floor;
    }

    /// <summary>The index before the first entry, whose term is still known.</summary>
    public long Floor => _runs[0].First;

    /// <summary>The last index; <see cref="Floor"/> if the log is empty.</summary>
    public long Last { get; private set; }

    public long LastTerm => _runs[^1].Term;

    /// <summary>
    /// The term at an index; null outside the log. Index 0, the start of all history, always has term 0.
    /// </summary>
    public long? TermAt(long index)
    {
        if (index > Last || index < Floor)
        {
            return index == 0 ? 0 : null;
        }

        var low = 0;
        var high = _runs.Count - 1;
        if (index >= _runs[high].First)
        {
            return _runs[high].Term;
        }

        // Binary search for the last run that starts at or before the index.
        while (low < high)
        {
            var middle = (low + high + 1) >>> 1;
            if (_runs[middle].First <= index)
            {
                low = middle;
            }
            else
            {
                high = middle - 1;
            }
        }

        return _runs[low].Term;
    }

    /// <summary>Records the term of the next entry.</summary>
    public void Add(long term)
    {
        Last++;
        if (term != LastTerm)
        {
            _runs.Add((Last, term));
        }
    }

    /// <summary>
    /// Removes the indexes from <paramref name="index"/> on, which must be above <see cref="Floor"/>.
    /// </summary>
    public void TruncateFrom(long index)
    {
        while (_runs[^1].First >= index)
        {
            _runs.RemoveAt(_runs.Count - 1);
        }

        Last = index - 1;
    }

    /// <summary>Makes <paramref name="floor"/>, which the log still holds, the index before the first entry.</summary>
    public void RaiseFloor(long floor)
    {
        var run = _runs.FindLastIndex(run => run.First <= floor);
        _runs.RemoveRange(0, run);
        _runs[0] = (floor, _runs[0].Term);
    }
}
