using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>
/// The storage interface through which one entry reads and writes rows. Lookups see the entry's earlier transactions;
/// other readers see nothing until the whole entry is written. Writing takes two steps: <see cref="Find"/> selects a
/// row, and <see cref="Write"/> or <see cref="Remove"/> changes it.
/// </summary>
internal interface IRowChanges
{
    /// <summary>This many rows of up to 8 KiB fit into the memory for prefetched rows.</summary>
    const int ExpectedAtOnce = 64;

    /// <summary>Writes the newest store format from here on, which older versions don't open.</summary>
    void UseNewestFormat();

    /// <summary>
    /// Retains a value until the entry is written: in memory while the entry's budget lasts, and then in a file.
    /// </summary>
    ReadOnlyMemory<byte> Retain(ReadOnlyMemory<byte> bytes);

    /// <summary>Retains part of a response in the same way, but for as long as it is referenced.</summary>
    ReadOnlyMemory<byte> RetainForResponse(ReadOnlyMemory<byte> bytes);

    /// <summary>Begins a transaction.</summary>
    /// <param name="isLast">
    /// True for the entry's last transaction, whose writes need not be visible to later lookups.
    /// </param>
    void Begin(bool isLast);

    /// <summary>
    /// Announces that this entry will look up a row, so that several rows can be fetched together. The row that was
    /// last found is no longer selected.
    /// </summary>
    void Expect(ReadOnlySpan<byte> table, ReadOnlySpan<byte> key);

    /// <summary>
    /// Announces the next rows of a run that is too long to be fetched at once, and forgets the earlier ones.
    /// </summary>
    /// <param name="next">At most <see cref="ExpectedAtOnce"/> rows.</param>
    void ExpectInstead(ReadOnlySpan<RowId> next);

    /// <summary>
    /// Announces that this transaction will write many new rows between two keys, inclusive, and that nobody will read
    /// them soon. One short scan then replaces their lookups. This affects only speed.
    /// </summary>
    /// <returns>False if the range has too many rows for that, which can differ between nodes.</returns>
    bool TryExpectNew(ReadOnlySpan<byte> table, ReadOnlySpan<byte> first, ReadOnlySpan<byte> last);

    /// <summary>Looks up a row, and selects it for <see cref="Write"/> or <see cref="Remove"/>.</summary>
    RowMetadata Find(ReadOnlySpan<byte> table, ReadOnlySpan<byte> key);

    /// <summary>The content type of the row found last, which exists; null when none was given.</summary>
    string? FoundContentType { get; }

    /// <summary>The value of the row found last, which exists; valid until the next call.</summary>
    ReadOnlySpan<byte> FoundValue { get; }

    /// <summary>
    /// Whether some row may be on a lease, or in a lease's list. Each lease has a list of its rows, by which its end
    /// finds them.
    /// </summary>
    bool HasLeases { get; }

    TableSize SizeOf(ReadOnlySpan<byte> table);

    /// <summary>The system tables that have entries of an index, in no particular order.</summary>
    IEnumerable<string> TablesOfEntries();

    /// <summary>How much a range holds.</summary>
    /// <param name="known">The range's size at an earlier revision, if known.</param>
    /// <param name="revision">The revision so far, with the entry's earlier transactions.</param>
    TableSize SizeOf(string table, KeyRange range, KnownSize known, long revision);

    /// <summary>Counts the rows of a range without scanning them; null if that is not possible.</summary>
    long? CountFromIndex(string table, KeyRange range);

    /// <summary>Iterates over the rows of a range. Dispose the iterator before writing.</summary>
    /// <param name="start">The first key; empty for the first of the table.</param>
    /// <param name="end">The exclusive end; empty for no bound.</param>
    IRowIterator Scan(ReadOnlySpan<byte> table, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end, bool descending);

    /// <summary>The rows listed with a lease, in order.</summary>
    List<RowId> RowsOfLease(long lease);

    long CountOfLease(long lease);

    /// <summary>
    /// A lower bound of <see cref="CountOfLease"/> that needs no scan. It differs between nodes, so no result may
    /// depend on it.
    /// </summary>
    long KnownCountOfLease(long lease);

    /// <summary>The rows of a range that are on leases, with their lease ids.</summary>
    /// <param name="size">The range's size, which bounds the work.</param>
    List<(long Lease, RowId Row)> LeasedRows(ReadOnlySpan<byte> table, KeyRange range, TableSize size);

    void SetListed(long lease, in RowId row, bool listed);

    /// <summary>Writes the row found last.</summary>
    void Write(in RowMetadata after, ReadOnlySpan<byte> contentType, ReadOnlySpan<byte> value);

    /// <summary>Removes the row found last, which exists.</summary>
    void Remove(long revision);

    /// <summary>
    /// Removes the rows of a range, and records each in <paramref name="changes"/> in key order. None of them may be on
    /// a lease. An empty end means no bound.
    /// </summary>
    /// <returns>How many.</returns>
    long RemoveRange(
        ReadOnlySpan<byte> table,
        ReadOnlySpan<byte> start,
        ReadOnlySpan<byte> end,
        long revision,
        ChangeList changes
    );

    /// <summary>Removes at once all rows of a range that were written before this revision.</summary>
    /// <param name="revision">The revision that removes them.</param>
    /// <param name="staysListed">Whether they are still on their leases, which the store must then hide.</param>
    void RemoveAll(ReadOnlySpan<byte> table, KeyRange range, TableSize size, long revision, bool staysListed);

    /// <summary>Whether <see cref="Hide"/> accepts a row.</summary>
    bool CanHide(in RowMetadata row);

    /// <summary>
    /// Whether to hide these rows of a lease that ends. The answer differs between nodes, so no result may depend on it.
    /// </summary>
    /// <param name="otherLeases">How many the same revision hides already.</param>
    bool IsWorthHiding(TableSize rowsOfLease, int otherLeases);

    /// <summary>
    /// Removes a row of a lease that ends, without reading or moving it. After all rows of the revision are written,
    /// <see cref="RemoveAllOfLease"/> must follow.
    /// </summary>
    /// <param name="bytes">The length of its key and value.</param>
    void Hide(in RowId row, long bytes, long revision);

    /// <summary>Records that the rows which are still stored with a lease are gone, and takes them off its list.</summary>
    void RemoveAllOfLease(long lease, long bytes, long revision);

    /// <summary>The oldest revision that can be read once this entry is written.</summary>
    long Floor { get; }

    /// <summary>Raises <see cref="Floor"/> to a revision, unless it is already that high.</summary>
    void RaiseFloor(long revision);

    /// <summary>Writes one of the <see cref="Notes"/>; an empty value clears it.</summary>
    void WriteNote(ReadOnlySpan<byte> name, ReadOnlySpan<byte> value);

    /// <summary>The offset that is added to a revision to form a fence or a lease id.</summary>
    long IdOffset { get; set; }

    /// <summary>The time of the newest outcome that was evicted from under its idempotency key; 0 for none.</summary>
    long EvictedUntil { get; set; }

    /// <inheritdoc cref="Leases.LeftOverLeases.DropOf"/>
    long LeftOverDrop { get; set; }

    /// <summary>Raises <see cref="IdOffset"/>, so that the ids after a revision begin at a number or above.</summary>
    void RaiseIds(long revision, long firstId);

    /// <summary>Whether keys that are generated from revisions get <see cref="IdOffset"/> too.</summary>
    bool OffsetsKeys { get; set; }

    /// <summary>The newest timelines, oldest first. Setting the same list again writes nothing.</summary>
    ImmutableArray<Timeline> Timelines { get; set; }

    /// <summary>Adds a gap to <see cref="IRowReader.Gaps"/>. An entry may add only one.</summary>
    void AddGap(RevisionGap gap);

    /// <summary>The last saved reading of the leases' clock.</summary>
    LeaseClock LeaseClock { get; set; }

    /// <summary>Replaces a record of a subscription, or adds a delta; null removes the record.</summary>
    void SaveProgress(string name, ProgressPart part, ProgressRecord? record);

    void AppendToChangeLog(long revision, ReadOnlySpan<byte> record);
}
