namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Lets a scan at an old revision skip rows that were inserted later. It uses the runs of the <see cref="CountIndex"/>,
/// which are sorted lists of the keys that a span of revisions added or removed. Any row that existed at the revision,
/// and still does, has its key in a run up to that revision.
/// </summary>
internal sealed class KeySkip : IDisposable
{
    // The chain of runs that leads from revision 0 to the revision, or a little beyond it.
    private readonly List<CountRun> _cover;

    // A run's keys are stored in blocks, each under the run's name followed by the block's last key.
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

    /// <summary>
    /// The nearest key of any run, starting at a row key in the scan's direction; null for none. The scan can jump
    /// there, because the rows in between were inserted later.
    /// </summary>
    public byte[]? Nearest(ReadOnlySpan<byte> rowKey, bool descending)
    {
        byte[]? nearest = null;
        foreach (var run in _cover)
        {
            var name = run.Name(CountRun.BlockPrefix);
            var found = descending ? AtOrBefore(name, rowKey) : AtOrAfter(name, rowKey);
            if (found is not null && (nearest is null || ComesFirst(found, nearest, descending)))
            {
                nearest = found;
            }
        }

        return nearest;
    }

    public void Dispose() => _blocks.Dispose();

    /// <summary>Whether a scan in the given direction reaches a key first. Equal keys may go either way.</summary>
    private static bool ComesFirst(byte[] key, byte[] other, bool descending)
    {
        var order = key.AsSpan().SequenceCompareTo(other);
        return descending ? order > 0 : order <= 0;
    }

    /// <summary>The first key of the named run that is at or after a row key; null for none.</summary>
    private byte[]? AtOrAfter(byte[] name, ReadOnlySpan<byte> rowKey)
    {
        if (!TryLoad(name, rowKey))
        {
            return null;
        }

        // This always finds a key, because the block's last key is not before the row key.
        while (_block.Next() && _block.Key.SequenceCompareTo(rowKey) < 0) { }

        return _block.Key.ToArray();
    }

    /// <summary>The last key of the named run that is at or before a row key; null for none.</summary>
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

        // If that block has no such key, the result is the last key of the block before it. That block need not be
        // loaded, because it is stored under the run's name followed by exactly that key.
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
