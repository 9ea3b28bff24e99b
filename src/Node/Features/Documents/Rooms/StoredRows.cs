namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// What a room (an open Yjs document) remembers of one of the document's rows. A row has Yjs updates, which stay in the
/// store. Yjs identifies each inserted element by a client id and a counter, the clock. An outline lists the ranges of
/// clocks that updates insert and remove, which is enough to tell whether one update contains another.
/// </summary>
/// <param name="Id">What follows the prefix in its key.</param>
/// <param name="Size">About how many bytes it has.</param>
internal sealed record StoredRow(string Id, long Revision, int Size, int Updates, UpdateOutline Outline)
{
    public static StoredRow Of(string id, long revision, List<DocumentUpdate> updates) =>
        new(
            id,
            revision,
            updates.Sum(DocumentRow.SizeOf),
            updates.Count,
            updates is [var only] ? only.Outline : OutlineOf(updates.ConvertAll(static one => one.Outline))
        );

    /// <summary>Whether it is part of a fold: an editor's complete state, which has replaced older rows.</summary>
    public bool IsFold => Id.StartsWith(DocumentRow.FoldMark);

    /// <summary>About how many bytes a room needs for it, with its share of the combined outline of all rows.</summary>
    public long Memory =>
        DocumentLimits.CostOfRow
        + ((Outline.Ranges + (long)(Outline.Collected?.Ranges.Length ?? 0)) * DocumentLimits.CostOfRange);

    /// <summary>
    /// Combines outlines, including their <c>Collected</c> clocks: those whose deleted content Yjs has dropped.
    /// </summary>
    private static UpdateOutline OutlineOf(List<UpdateOutline> outlines) =>
        UpdateOutline.Union(outlines) with
        {
            Collected = outlines.Exists(static one => one.Collected is not null)
                ? UpdateOutline.CollectedIn(outlines)
                : null,
        };
}

/// <summary>
/// The committed rows of an open document. The room uses their outlines to find the rows that an editor lacks, and
/// those that a fold can replace with an editor's complete state.
/// </summary>
internal sealed class StoredRows
{
    private readonly Dictionary<string, StoredRow> _rows = new(StringComparer.Ordinal);

    // The combined outline, and the size of the largest row. Both are caches, and null until they are needed again.
    private UpdateOutline? _union;
    private int? _largest;

    private long _bytesInFolds;

    public int Count => _rows.Count;

    /// <summary>The id of any row; null if there is none.</summary>
    public string? AnyId => _rows.Keys.FirstOrDefault();

    /// <summary>The total bytes of all rows. The next three properties are totals too.</summary>
    public long Size { get; private set; }

    public int Updates { get; private set; }

    public long Ranges { get; private set; }

    public long Memory { get; private set; }

    /// <summary>
    /// Whether the app keeps old versions, so that deleted content must stay. It says so with the row
    /// <see cref="DocumentRow.KeepVersionsId"/>.
    /// </summary>
    public bool KeepsVersions { get; set; }

    /// <summary>
    /// The size of the last fold, the complete state that replaced older rows. A stored fold may have unmarked
    /// rows, so the largest row counts too.
    /// </summary>
    public long FoldedBytes =>
        Math.Max(_bytesInFolds, _largest ??= _rows.Values.Select(static row => row.Size).DefaultIfEmpty().Max());

    /// <summary>The combined outline of all rows, without <c>Collected</c>. Adding a row changes it in place.</summary>
    public UpdateOutline Union => _union ??= UpdateOutline.Union([.. _rows.Values.Select(static row => row.Outline)]);

    public void Add(StoredRow row)
    {
        _rows.Add(row.Id, row);
        Account(row, sign: 1);
        // Update the caches. One that is null stays null.
        _largest = row.Size > _largest ? row.Size : _largest;
        _union?.Items.Add(row.Outline.Items);
        _union?.Removals.Add(row.Outline.Removals);
    }

    public bool Has(string id) => _rows.ContainsKey(id);

    /// <summary>Removes a row. A union that was returned earlier does not change.</summary>
    public void Remove(string id)
    {
        var row = _rows[id];
        _ = _rows.Remove(id);
        Account(row, sign: -1);
        _union = null;
        _largest = row.Size == _largest ? null : _largest;
    }

    /// <summary>The rows with items that an editor lacks, the oldest first.</summary>
    public List<StoredRow> LackedBy(ClockSet known) =>
        [.. _rows.Values.Where(row => !known.Covers(row.Outline.Items)).OrderBy(static row => row.Revision)];

    /// <summary>The rows that a state makes redundant, the largest first.</summary>
    public List<StoredRow> CoveredBy(UpdateOutline state)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.DocumentMutants.FoldWithoutComparing))
        {
            return [.. _rows.Values];
        }
#endif
        // If the app keeps old versions, a state that has dropped deleted content may replace no row.
        if (KeepsVersions && HasContentThatIsCollectedIn(state))
        {
            return [];
        }

        return [.. _rows.Values.Where(row => state.Covers(row.Outline)).OrderByDescending(static row => row.Size)];
    }

    /// <summary>Whether a state has dropped (collected) deleted content that no row shows as dropped.</summary>
    public bool HasContentThatIsCollectedIn(UpdateOutline state) =>
        state.Collected is { } collected
        && !UpdateOutline.CollectedIn(_rows.Values.Select(static row => row.Outline)).Covers(collected);

    private void Account(StoredRow row, int sign)
    {
        Size += sign * row.Size;
        Updates += sign * row.Updates;
        Ranges += sign * row.Outline.Ranges;
        Memory += sign * row.Memory;
        _bytesInFolds += row.IsFold ? sign * row.Size : 0;
    }
}
