namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Looks up superseded versions of single rows, in <see cref="Family.History"/> and <see cref="Family.Former"/>.
/// </summary>
/// <param name="view">The view to read in.</param>
/// <param name="end">
/// A history key after all rows that will be requested, which bounds the searches; null for none.
/// </param>
internal sealed class HistoryLookup(ReadView view, byte[]? end = null) : IDisposable
{
    private Cursor? _cursor;
    private PinnedValue _pinned;
    private byte[] _sought = [];
    private bool _disposed;

    /// <summary>The record that was found; valid until the next search.</summary>
    public ReadOnlySpan<byte> Value => _pinned.Found ? _pinned.Bytes : History.Value;

    private Cursor History
    {
        get
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            return _cursor ??= view.Walk(Family.History, [], end);
        }
    }

    /// <summary>Finds the version of a row that was the newest at a revision; false when the row did not exist then.</summary>
    /// <param name="rowKey">The row's key.</param>
    /// <param name="present">The row's current version, which is newer; none if the row has been removed.</param>
    /// <param name="revision">The revision.</param>
    public bool FindAt(ReadOnlySpan<byte> rowKey, in RowMetadata present, long revision)
    {
        if (FindFormer(rowKey, present, revision))
        {
            return true;
        }

        Release();
        var sought = HistoryKeyOf(rowKey, revision);
        // Newer versions come first, so the first one from here on is the newest at the revision.
        return History.AtOrAfter(sought) && IsOfRow(sought) && !RowRecord.Read(History.Value).IsTombstone;
    }

    /// <summary>Finds the superseded version that a revision wrote.</summary>
    public bool FindWritten(ReadOnlySpan<byte> rowKey, in RowMetadata present, long revision) =>
        Pin(Family.History, HistoryKeyOf(rowKey, revision)) || FindFormer(rowKey, present, revision);

    /// <summary>Finds the version that was written at one revision, and replaced or removed at another.</summary>
    public bool FindReplaced(ReadOnlySpan<byte> rowKey, long written, long replacedAt) =>
        (view.Database.UsesFormer && PinFormer(rowKey, replacedAt)) || Pin(Family.History, HistoryKeyOf(rowKey, written));

    public void Dispose()
    {
        _disposed = true;
        Release();
        _cursor?.Dispose();
    }

    private bool FindFormer(ReadOnlySpan<byte> rowKey, in RowMetadata present, long revision)
    {
        if (!view.Database.UsesFormer)
        {
            return false;
        }

        // Most readers are one version behind, and so need no cursor.
        var from = present;
        if (StepBack(rowKey, ref from, revision, most: 1))
        {
            return true;
        }

        // The bounds keep RocksDB from scanning the deleted versions of any number of other rows.
        var sought = HistoryKeyOf(rowKey, revision);
        using var newer = view.Walk(Family.History, HistoryKey.GroupOf(sought), sought);
        from = newer.Last() ? RowRecord.Read(newer.Value).Held : from;
        return StepBack(rowKey, ref from, revision, most: int.MaxValue);
    }

    /// <summary>
    /// Steps back through <see cref="Family.Former"/> until a version is old enough (true), or the next one is not in
    /// that family.
    /// </summary>
    private bool StepBack(ReadOnlySpan<byte> rowKey, ref RowMetadata from, long revision, int most)
    {
        for (; most > 0 && from.Version > 1 && from.Created <= revision && PinFormer(rowKey, from.Revision); most--)
        {
            from = RowRecord.Read(_pinned.Bytes).Held;
            if (from.Revision <= revision)
            {
                return true;
            }
        }

        return false;
    }

    private ReadOnlySpan<byte> HistoryKeyOf(ReadOnlySpan<byte> rowKey, long revision)
    {
        var group = HistoryKey.WriteGroup(ref _sought, rowKey);
        return _sought.AsSpan(0, HistoryKey.WriteRevision(_sought, group, revision));
    }

    private bool IsOfRow(ReadOnlySpan<byte> sought) => HistoryKey.GroupOf(History.Key).SequenceEqual(HistoryKey.GroupOf(sought));

    private bool PinFormer(ReadOnlySpan<byte> rowKey, long replacedAt) => Pin(Family.Former, FormerVersions.KeyOf(ref _sought, replacedAt, rowKey));

    private bool Pin(Family family, ReadOnlySpan<byte> key)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        Release();
        _pinned = view.Database.Get(family, key, view.ReadOptions);
        return _pinned.Found;
    }

    private void Release()
    {
        _pinned.Dispose();
        _pinned = default;
    }
}
