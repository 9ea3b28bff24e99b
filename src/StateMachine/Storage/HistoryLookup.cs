namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Looks up superseded versions of single rows. They are in two column families. <see cref="Family.History"/> is
/// ordered by row, so it can be searched directly. <see cref="Family.Former"/> stores a version under the revision that
/// replaced it, so it is reached by stepping back from a newer version. A store of the older format has only the
/// first family.
/// </summary>
/// <remarks>
/// Most versions are in Former, which is faster to write. History has every eighth version, long rows, and the last
/// version before a delete, so that a search needs few steps.
/// <para>
/// For example, a row was written at the revisions 5, 9 and 14, and revision 6 is requested. The search starts at the
/// nearest newer version in History, or else at the current one, of 14. Former has the version of 9 under 14, and the
/// version of 5 under 9, so two steps lead there. If Former lacks a step, the search looks in History.
/// </para>
/// A Find method that returns true has found a version, which is then in <see cref="Value"/>.
/// </remarks>
/// <param name="end">
/// A history key after all rows that will be requested, which bounds the searches; null for none.
/// </param>
internal sealed class HistoryLookup(ReadView view, byte[]? end = null) : IDisposable
{
    private Cursor? _cursor;
    private PinnedValue _pinned;
    private byte[] _seekKey = [];
    private bool _disposed;

    /// <summary>
    /// The record that was found, by a point lookup (which pins it) or else by the cursor; valid until the next search.
    /// </summary>
    public ReadOnlySpan<byte> Value => _pinned.Found ? _pinned.Bytes : HistoryCursor.Value;

    /// <summary>How many keys it has looked up so far.</summary>
    public long Lookups { get; private set; }

    private Cursor HistoryCursor
    {
        get
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            return _cursor ??= view.OpenCursor(Family.History, [], end);
        }
    }

    /// <summary>
    /// Finds the version of a row that was the newest at a revision; false when the row did not exist then.
    /// </summary>
    /// <param name="current">The row's current version, which is newer; none if the row has been removed.</param>
    public bool FindAt(ReadOnlySpan<byte> rowKey, in RowMetadata current, long revision)
    {
        if (FindFormer(rowKey, current, revision))
        {
            return true;
        }

        Release();
        var seekKey = HistoryKeyOf(rowKey, revision);
        // Newer versions come first, so the first one from here on is the newest at the revision.
        return HistoryCursor.AtOrAfter(seekKey)
            && IsCursorOnRow(seekKey)
            && !RowRecord.Read(HistoryCursor.Value).IsTombstone;
    }

    /// <summary>The revision of the tombstone of a row that is absent at a revision; 0 if it has none.</summary>
    public long FindTombstone(ReadOnlySpan<byte> rowKey, long revision)
    {
        // Revision 0 sorts after all versions of the row.
        var afterVersions = HistoryKeyOf(rowKey, revision: 0).ToArray();
        using var versions = view.OpenCursor(Family.History, HistoryKeyOf(rowKey, revision), afterVersions);
        return versions.First() && RowRecord.Read(versions.Value).IsTombstone ? HistoryKey.RevisionOf(versions.Key) : 0;
    }

    /// <summary>Whether a version has replaced another one, in a row that existed at a revision.</summary>
    public static bool HasPredecessor(in RowMetadata version, long revision) =>
        version.Version > 1 && version.Created <= revision;

    /// <summary>Finds the superseded version that a revision wrote.</summary>
    public bool FindWritten(ReadOnlySpan<byte> rowKey, in RowMetadata current, long revision) =>
        TryGet(Family.History, HistoryKeyOf(rowKey, revision)) || FindFormer(rowKey, current, revision);

    /// <summary>Finds the version that was written at one revision, and replaced or removed at another.</summary>
    public bool FindReplaced(ReadOnlySpan<byte> rowKey, long written, long replacedAt) =>
        (view.Database.UsesFormer && TryGetFormer(rowKey, replacedAt))
        || TryGet(Family.History, HistoryKeyOf(rowKey, written));

    public void Dispose()
    {
        _disposed = true;
        Release();
        _cursor?.Dispose();
    }

    /// <summary>Finds the version that was the newest at a revision, if it is in <see cref="Family.Former"/>.</summary>
    private bool FindFormer(ReadOnlySpan<byte> rowKey, in RowMetadata current, long revision)
    {
        if (!view.Database.UsesFormer)
        {
            return false;
        }

        // Most readers are one version behind, and so need no cursor. Nor does a row that is too young to have a
        // version in the History family.
        var version = current;
        if (
            StepBack(
                rowKey,
                ref version,
                revision,
                maxSteps: current.Version <= FormerVersions.Stride ? int.MaxValue : 1
            )
        )
        {
            return true;
        }

        // Otherwise step back from the nearest newer version in the History family, if there is one. Newer versions
        // sort first, so that is the last one before the revision's key. The bounds keep RocksDB from scanning the
        // deleted versions of any number of other rows.
        var seekKey = HistoryKeyOf(rowKey, revision);
        using var newerVersions = view.OpenCursor(Family.History, HistoryKey.GroupOf(seekKey), seekKey);
        if (newerVersions.Last())
        {
            version = RowRecord.Read(newerVersions.Value).Metadata;
        }

        return StepBack(rowKey, ref version, revision, maxSteps: int.MaxValue);
    }

    /// <summary>
    /// Steps back through <see cref="Family.Former"/> until a version is old enough (true), or the next one is not in
    /// that family.
    /// </summary>
    private bool StepBack(ReadOnlySpan<byte> rowKey, ref RowMetadata version, long revision, int maxSteps)
    {
        for (var stepsLeft = maxSteps; stepsLeft > 0; stepsLeft--)
        {
            if (!HasPredecessor(version, revision) || !TryGetFormer(rowKey, version.Revision))
            {
                return false;
            }

            version = RowRecord.Read(_pinned.Bytes).Metadata;
            if (version.Revision <= revision)
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Builds a version's key in the History family: the group, a prefix that all versions of the row share, and the
    /// revision. It is valid until the next key is built.
    /// </summary>
    private ReadOnlySpan<byte> HistoryKeyOf(ReadOnlySpan<byte> rowKey, long revision)
    {
        var group = HistoryKey.WriteGroup(ref _seekKey, rowKey);
        return _seekKey.AsSpan(0, HistoryKey.WriteRevision(_seekKey, group, revision));
    }

    private bool IsCursorOnRow(ReadOnlySpan<byte> seekKey) =>
        HistoryKey.GroupOf(HistoryCursor.Key).SequenceEqual(HistoryKey.GroupOf(seekKey));

    private bool TryGetFormer(ReadOnlySpan<byte> rowKey, long replacedAt) =>
        TryGet(Family.Former, FormerVersions.KeyOf(ref _seekKey, replacedAt, rowKey));

    /// <summary>Looks up one key, and keeps its record pinned in RocksDB as the <see cref="Value"/>.</summary>
    private bool TryGet(Family family, ReadOnlySpan<byte> key)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        Release();
        Lookups++;
        _pinned = view.Database.Get(family, key, view.ReadOptions);
        return _pinned.Found;
    }

    private void Release()
    {
        _pinned.Dispose();
        _pinned = default;
    }
}
