namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Finds the versions that the current rows of a scan had at its revision. That takes one lookup if a row's first change
/// since is known, and otherwise up to nine. So a scan that is too far back to read all changes first reads on in the
/// change log for as much as its extra lookups have cost. Later pages continue from there.
/// </summary>
/// <param name="from">The scan's first row key.</param>
/// <param name="to">Its exclusive end.</param>
/// <param name="past">The scan's other source, which may know all first changes.</param>
internal sealed class EarlierVersions(ReadView view, byte[] from, byte[] to, long revision, IPastRows past)
    : IDisposable
{
    /// <summary>A lookup costs about as much as reading this many changes.</summary>
    private const int ChangesPerLookup = 8;

    private readonly HistoryLookup _history = new(view);
    private ChangedKeys? _known;
    private long _extraLookups;
    private int _changesToRead = 512;

    /// <summary>The record that was found; valid until the next search.</summary>
    public ReadOnlySpan<byte> Value => _history.Value;

    /// <summary>Finds the version of a row that existed at the revision. Keys must not move backwards.</summary>
    /// <param name="current">The row's current version, which is newer.</param>
    public bool Find(ReadOnlySpan<byte> rowKey, in RowMetadata current)
    {
        if ((past.FirstChangeOf(rowKey) ?? _known?.FirstChangeOf(rowKey)) is { } change)
        {
            return _history.FindReplaced(rowKey, change.Written, change.ReplacedAt);
        }

        var before = _history.Lookups;
        var isFound = _history.FindAt(rowKey, current, revision);
        _extraLookups += Math.Max(0, _history.Lookups - before - 1);
        if (_extraLookups > 0)
        {
            ReadChangesIfPaid();
        }

        return isFound;
    }

    public void Dispose() => _history.Dispose();

    private void ReadChangesIfPaid()
    {
        _known ??= view.Database.ChangedKeys.Find(view, from, to, revision) ?? ChangedKeys.None(from, to, revision);

        // The known rows are sorted again, which costs about as much as a change for each.
        var changes = _changesToRead + _known.Rows.Count;
        if (_extraLookups * ChangesPerLookup >= changes)
        {
            _known = ChangedRows.ReadOn(view, _known, from, to, changes);
            _extraLookups = 0;
            _changesToRead = Math.Min(2 * _changesToRead, ChangedRows.MaxChanges);
        }
    }
}
