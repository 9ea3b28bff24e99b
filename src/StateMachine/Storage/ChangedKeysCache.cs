namespace RaftCluster.StateMachine.Storage;

/// <summary>The first change of a row after some revision.</summary>
/// <param name="Key">The row's key with its table.</param>
/// <param name="Written">The revision of the version that the change replaced or removed.</param>
/// <param name="ReplacedAt">The revision of the change.</param>
internal readonly record struct FirstChange(byte[] Key, long Written, long ReplacedAt);

/// <summary>The rows of a range that existed at a revision, and that were changed up to a later one.</summary>
/// <param name="ChangesRead">How many changes the change log has between the two, in all ranges.</param>
/// <param name="Rows">The first change of each row, in key order. Nothing may modify the list.</param>
internal sealed record ChangedKeys(
    byte[] From,
    byte[] To,
    long Revision,
    long UpTo,
    int ChangesRead,
    List<FirstChange> Rows
);

/// <summary>
/// Keeps what <see cref="ChangedRows"/> has found for recent lists. All pages of a list read at the same revision, so a
/// later page needs only the changes since the page before it. Thread-safe.
/// </summary>
internal sealed class ChangedKeysCache
{
    /// <summary>Fewer changes are quickly read again, and are not worth displacing another list.</summary>
    private const int MinChanges = 256;

    private const int MaxBytesPerList = 512 << 10;
    private const int OverheadPerKey = 48;

    private readonly ChangedKeys?[] _lists = new ChangedKeys?[4];
    private uint _added;

    /// <summary>What is known about a range or a wider one, without changes that the view lacks; null if nothing.</summary>
    public ChangedKeys? Find(ReadView view, byte[] from, byte[] to, long revision) =>
        _lists
            .Where(known =>
                known?.Revision == revision
                && known.UpTo <= view.Position.Revision
                && !RowGap.IsBefore(from, known.From)
                && !RowGap.IsBefore(known.To, to)
            )
            .MaxBy(static known => known!.UpTo);

    /// <param name="earlier">What <see cref="Find"/> had returned, which the new keys replace.</param>
    public void Keep(ChangedKeys found, ChangedKeys? earlier)
    {
        if (
            found.ChangesRead - (earlier?.ChangesRead ?? 0) >= MinChanges
            && found.Rows.Sum(static row => (long)row.Key.Length + OverheadPerKey) <= MaxBytesPerList
        )
        {
            var at = earlier is null ? -1 : Array.IndexOf(_lists, earlier);
            Volatile.Write(ref _lists[at >= 0 ? at : Interlocked.Increment(ref _added) % _lists.Length], found);
        }
    }
}
