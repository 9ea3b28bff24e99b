namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Lets a scan at an old revision skip rows that were inserted later. It uses the runs of the <see cref="CountIndex"/>,
/// which are sorted lists of the keys that a span of revisions added or removed. Any row that existed at the revision,
/// and still does, has its key in a run up to that revision.
/// </summary>
internal sealed class KeySkip : IDisposable
{
    private readonly List<CountRun> _cover;
    private readonly Cursor _blocks;
    private readonly CountBlock _block = new();

    private KeySkip(ReadView view, List<CountRun> cover)
    {
        _cover = cover;
        _blocks = view.OpenCursor(Family.Meta, CountRun.BlockPrefix, CountRun.EndOfPrefix(CountRun.BlockPrefix));
    }

    /// <summary>Returns null if the runs do not reach the revision.</summary>
    public static KeySkip? TryOpen(ReadView view, long revision)
    {
        using var runs = view.OpenCursor(Family.Meta, CountRun.RunPrefix, CountRun.EndOfPrefix(CountRun.RunPrefix));
        var cover = CountRun.Cover(runs, revision);
        return cover is [.., var last] && last.End >= revision ? new KeySkip(view, cover) : null;
    }

    /// <summary>The nearest key of any run, starting at a row key in the scan's direction; null for none.</summary>
    public byte[]? Nearest(ReadOnlySpan<byte> rowKey, bool descending)
    {
        byte[]? nearest = null;
        foreach (var run in _cover)
        {
            var name = run.Name(CountRun.BlockPrefix);
            var found = descending ? AtOrBefore(name, rowKey) : AtOrAfter(name, rowKey);
            if (found is not null && (nearest is null || (found.AsSpan().SequenceCompareTo(nearest) > 0) == descending))
            {
                nearest = found;
            }
        }

        return nearest;
    }

    public void Dispose() => _blocks.Dispose();

    private byte[]? AtOrAfter(byte[] name, ReadOnlySpan<byte> rowKey)
    {
        if (!TryLoad(name, rowKey))
        {
            return null;
        }

        while (_block.Next() && _block.Key.SequenceCompareTo(rowKey) < 0) { }

        return _block.Key.ToArray();
    }

    private byte[]? AtOrBefore(byte[] name, ReadOnlySpan<byte> rowKey)
    {
        byte[]? last = null;
        if (TryLoad(name, rowKey))
        {
            while (_block.Next() && _block.Key.SequenceCompareTo(rowKey) <= 0)
            {
                last = _block.Key.ToArray();
            }
        }

        // The previous block is stored under its last key.
        return last is null && _blocks.AtOrBefore([.. name, .. rowKey]) && _blocks.Key.StartsWith(name)
            ? _blocks.Key[name.Length..].ToArray()
            : last;
    }

    /// <summary>Loads the run's first block that does not end before a key.</summary>
    private bool TryLoad(byte[] name, ReadOnlySpan<byte> rowKey)
    {
        if (!_blocks.AtOrAfter([.. name, .. rowKey]) || !_blocks.Key.StartsWith(name))
        {
            return false;
        }

        _block.Load(_blocks.Value);
        return true;
    }
}
