namespace RaftCluster.StateMachine.Storage;

/// <summary>The first change of a row after some revision.</summary>
/// <param name="Key">The row's key with its table.</param>
/// <param name="Written">The revision of the version that the change replaced or removed.</param>
/// <param name="ReplacedAt">The revision of the change.</param>
internal readonly record struct FirstChange(byte[] Key, long Written, long ReplacedAt)
{
    public static IComparer<FirstChange> ByKey { get; } =
        Comparer<FirstChange>.Create(static (one, other) => one.Key.AsSpan().SequenceCompareTo(other.Key));
}

/// <summary>The rows of a range that existed at a revision, and that were changed up to a later one.</summary>
/// <param name="ChangesRead">How many changes the change log has between the two, in all ranges.</param>
/// <param name="Rows">The first change of each row, in key order. Nothing may modify the list.</param>
internal sealed record ChangedKeys(
    byte[] From,
    byte[] To,
    long Revision,
    long UpTo,
    long ChangesRead,
    List<FirstChange> Rows
)
{
    private const int MaxBytes = 512 << 10;
    private const int OverheadPerKey = 48;

    /// <summary>Whether it takes more memory than a list may keep.</summary>
    public bool IsLarge => Rows.Sum(static row => (long)row.Key.Length + OverheadPerKey) > MaxBytes;

    public static ChangedKeys None(byte[] from, byte[] to, long revision) =>
        new(from, to, revision, UpTo: revision, ChangesRead: 0, Rows: []);

    public FirstChange? FirstChangeOf(ReadOnlySpan<byte> rowKey) =>
        Rows.Count > 0 && IndexOf(rowKey.ToArray()) is >= 0 and var at ? Rows[at] : null;

    /// <summary>The part for a range within its own.</summary>
    public ChangedKeys Cut(byte[] from, byte[] to) =>
        this with
        {
            From = from,
            To = to,
            Rows = Rows[PositionOf(from)..PositionOf(to)],
        };

    private int PositionOf(byte[] rowKey) => IndexOf(rowKey) is var at && at < 0 ? ~at : at;

    private int IndexOf(byte[] rowKey) => Rows.BinarySearch(new(rowKey, 0, 0), FirstChange.ByKey);
}

/// <summary>
/// Keeps what <see cref="ChangedRows"/> has found for recent lists. All pages of a list read at the same revision, so a
/// later page needs only the changes since the page before it. Thread-safe.
/// </summary>
internal sealed class ChangedKeysCache
{
    /// <summary>Fewer changes are quickly read again, and are not worth displacing another list.</summary>
    private const int MinChanges = 256;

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
        if (found.ChangesRead - (earlier?.ChangesRead ?? 0) >= MinChanges && !found.IsLarge)
        {
            var at = earlier is null ? -1 : Array.IndexOf(_lists, earlier);
            Volatile.Write(ref _lists[at >= 0 ? at : Interlocked.Increment(ref _added) % _lists.Length], found);
        }
    }
}
