using System.Runtime.InteropServices;
using System.Text;

namespace RaftCluster.StateMachine;

/// <summary>
/// The write buffer of one transaction. Reads see the buffered changes on top of the stored rows, which include the
/// entry's earlier transactions. Nothing is written to the store until the whole transaction has succeeded.
/// </summary>
/// <param name="rows">
/// The stored rows. Its <c>Find</c> selects a row, whose content is then in <c>FoundValue</c> and
/// <c>FoundContentType</c>. Its <c>Retain</c> keeps bytes until the entry is written, in memory or in a file.
/// </param>
/// <param name="position">The entry's index, term and time, and the revision before this transaction.</param>
internal sealed class Overlay(IRowChanges rows, AppliedPosition position) : ITransactionRows, IRowLookup
{
    // The touched rows, which are those that this transaction has put or deleted: by table and key, and in the order in
    // which they were first touched. Each has its metadata from before and from now.
    private readonly Dictionary<string, OverlayTable> _tables = new(StringComparer.Ordinal);
    private readonly List<OverlayRow> _touched = [];
    private List<RangeDelete>? _cleared;

    /// <summary>The revision that this transaction gets if it changes something.</summary>
    public long Revision => position.Revision + 1;

    /// <summary>
    /// The id of a lease, or the fence, that this transaction creates. A start on a disk snapshot uses revisions again,
    /// so an offset lifts these numbers above all that were given out before.
    /// </summary>
    public long NewId => Revision + rows.IdOffset;

    /// <summary>The key that this transaction generates in a table whose keys are revisions.</summary>
    public long NewKey => rows.OffsetsKeys ? NewId : Revision;

    public long Index => position.Index;

    public long Term => position.Term;

    /// <summary>The entry's time, in microseconds since 1970.</summary>
    public long Time => position.Time;

    /// <summary>The changed rows, in the order in which they were first touched.</summary>
    public IEnumerable<OverlayRow> Changes => _touched.Where(row => row.IsChanged);

    /// <summary>The same, including the rows that have no net change.</summary>
    public ReadOnlySpan<OverlayRow> Touched => CollectionsMarshal.AsSpan(_touched);

    /// <summary>The ranges that <see cref="Clear"/> has removed, in order.</summary>
    public ReadOnlySpan<RangeDelete> Cleared => CollectionsMarshal.AsSpan(_cleared);

    /// <summary>The buffered changes to the leases' lists of rows.</summary>
    public LeaseLists Lists { get; } = new(rows);

    /// <summary>The oldest revision that can be read afterwards.</summary>
    public long Floor { get; private set; } = rows.Floor;

    /// <summary>The lease shared by this transaction's puts that request a new one; 0 if there is none yet.</summary>
    public long ImplicitLease { get; set; }

    /// <summary>
    /// The lease that is being trimmed: some of its rows are removed as if it had ended, but it stays. A lease with
    /// very many rows ends in such steps. 0 for none.
    /// </summary>
    public long TrimmedLease { get; set; }

    /// <summary>While this is set, the rows that are deleted count as expired.</summary>
    public bool IsExpiring { get; set; }

    /// <summary>The leases that have lost all their rows because they end; null for none.</summary>
    public HashSet<long>? EmptiedLeases { get; private set; }

    /// <summary>
    /// The leases whose deadline may now be later than the one in the records of their shared rows; null for none.
    /// Those records are updated at the end of the transaction.
    /// </summary>
    public SortedSet<long>? RenewedLeases { get; set; }

    /// <summary>
    /// Whether <see cref="Raise"/> has jumped ahead, so that <see cref="Revision"/> is created even if no row changes.
    /// </summary>
    public bool JumpsAhead { get; private set; }

    /// <inheritdoc cref="IRowChanges.LeftOverDrop"/>
    public long LeftOverDrop => rows.LeftOverDrop;

    /// <summary>The records of subscriptions that are replaced, in order; null for none.</summary>
    public List<(string Name, ProgressPart Part, ProgressRecord? Record)>? Progress { get; set; }

    /// <summary>Why the transaction failed; null if it has not.</summary>
    public OperationFailure? Failure { get; private set; }

    /// <inheritdoc cref="IRowChanges.Expect"/>
    public void Expect(string table, ReadOnlySpan<byte> key) => rows.Expect(Utf8(table), key);

    public RowMetadata GetMetadata(string table, ReadOnlySpan<byte> key) =>
        FindTouched(table, key) is { } touched ? touched.Metadata : FindUntouched(TableOf(table), key);

    /// <summary>Reads a row as this transaction sees it; null if there is none.</summary>
    public Row? Find(string table, ReadOnlySpan<byte> key)
    {
        if (_cleared is not null && TableOf(table).IsCleared(key))
        {
            return null;
        }

        return FindTouched(table, key) is { } touched ? touched.ToRow() : FindStored(table, key);
    }

    /// <summary>How much a table held before this transaction.</summary>
    public TableSize StoredSizeOf(string table) => rows.SizeOf(Utf8(table));

    /// <summary>Reads a row as it was before this transaction; null if there was none.</summary>
    public Row? FindStored(string table, ReadOnlySpan<byte> key)
    {
        var metadata = rows.Find(Utf8(table), key);
        return !metadata.Exists
            ? null
            : new Row(
                key.ToArray(),
                rows.FoundValue.ToArray(),
                rows.FoundContentType,
                metadata.Revision,
                metadata.Created,
                metadata.Version,
                metadata.Lease
            );
    }

    /// <summary>The value that a changed row had before this transaction; empty when there was no row.</summary>
    public byte[] ValueBefore(OverlayRow row) =>
        rows.Find(row.Id.Table, row.Id.Key).Exists ? rows.FoundValue.ToArray() : [];

    public IReadOnlyList<Row> Range(string table, KeyRange range) => [.. Scan(table, range)];

    /// <summary>Counts the rows of a range without scanning them; null if that is not possible.</summary>
    public long? CountFromIndex(string table, KeyRange range) =>
        Uncleared(table, range).Aggregate((long?)0, (sum, piece) => sum + CountUncleared(table, piece));

    private long? CountUncleared(string table, KeyRange range)
    {
        // The index counts the stored rows. Add those that this transaction has inserted, and subtract its deletes. The
        // sum is null if the count from the index is.
        var touched = TableOf(table).Between(range.Start.Span, range.End.Span, descending: false);
        return rows.CountFromIndex(table, range)
            + touched.Sum(static row => (row.Metadata.Exists ? 1 : 0) - (row.Before.Exists ? 1 : 0));
    }

    /// <summary>
    /// Enumerates the rows of a range, merging stored and changed rows. The caller must not change rows meanwhile.
    /// </summary>
    public IEnumerable<Row> Scan(string table, KeyRange range, bool descending = false, bool withValues = true)
    {
        var pieces = Uncleared(table, range);
        return (descending ? pieces.Reverse() : pieces).SelectMany(piece =>
            ScanUncleared(table, piece, descending, withValues)
        );
    }

    private IEnumerable<Row> ScanUncleared(string table, KeyRange range, bool descending, bool withValues)
    {
        using var stored = rows.Scan(Utf8(table), range.Start.Span, range.End.Span, descending);
        using var touched = TableOf(table).Between(range.Start.Span, range.End.Span, descending).GetEnumerator();
        var hasStored = stored.Next();
        var hasTouched = touched.MoveNext();
        while (hasStored || hasTouched)
        {
            // Negative if the stored row comes next, positive if the changed row does, and 0 if both have the same key.
            var order = (hasStored, hasTouched) switch
            {
                (_, false) => -1,
                (false, _) => 1,
                _ => stored.Key.SequenceCompareTo(touched.Current.Id.Key) * (descending ? -1 : 1),
            };
            if (order < 0)
            {
                yield return ToRow(stored, withValues);
            }
            else if (touched.Current.ToRow(withValues) is { } row)
            {
                // ToRow is null for a row that this transaction has deleted, which is skipped.
                yield return row;
            }

            // For equal keys both iterators advance, so the changed row hides the stored one.
            if (order <= 0)
            {
                hasStored = stored.Next();
            }

            if (order >= 0)
            {
                hasTouched = touched.MoveNext();
            }
        }
    }

    /// <summary>Writes a row. A <paramref name="lease"/> of 0 means none.</summary>
    /// <returns>The row's version.</returns>
    public long Put(
        string table,
        ReadOnlySpan<byte> key,
        string? contentType,
        ReadOnlyMemory<byte> value,
        long lease = 0
    )
    {
        var row = Touch(table, key);
        var metadata = row.Metadata;
        // A row gets only one new version, however often the transaction writes it.
        var after = metadata.Revision == Revision ? metadata : metadata.AfterWrite(Revision);
        SetMetadata(row, after with { Lease = lease });
        row.Value = rows.Retain(value);
        row.ContentType = contentType;
        return after.Version;
    }

    /// <summary>Records what a patch sets by name. A shared table counts it as written even if unchanged.</summary>
    public void AddNamed(string table, ReadOnlySpan<byte> key, IEnumerable<(string Column, string? Entry)> targets) =>
        (Touch(table, key).Named ??= []).AddRange(targets);

    /// <summary>Overrides the version of a row that this transaction has put.</summary>
    public void SetVersion(string table, ReadOnlySpan<byte> key, long version)
    {
        var row = Touch(table, key);
        row.Metadata = row.Metadata with { Version = version };
    }

    /// <summary>Overrides the value of a row that this transaction has changed.</summary>
    public void SetValue(OverlayRow row, ReadOnlyMemory<byte> value) => row.Value = rows.Retain(value);

    /// <summary>Removes a row; false when there was none.</summary>
    public bool Delete(string table, ReadOnlySpan<byte> key)
    {
        // This does not use Touch, which would also add an absent row. If the transaction put that row later, it would
        // come too early in the order of changes, which affects the state hash.
        var touched = TableOf(table);
        var row = touched.Find(key);
        if (row is null && FindUntouched(touched, key) is { Exists: true } metadata)
        {
            row = AddTouched(touched, key, metadata);
            row.BytesBefore = metadata.Lease > 0 ? key.Length + rows.FoundValue.Length : null;
        }

        if (row is not { Metadata.Exists: true })
        {
            return false;
        }

        SetMetadata(row, RowMetadata.None);
        row.Value = default;
        row.HasExpired = IsExpiring;
        return true;
    }

    /// <summary>Removes the rows of a range without visiting them, and returns their number.</summary>
    public long Clear(string table, LargePart part)
    {
        var (touched, range) = (TableOf(table), part.Range);
        if (
            touched.Between(range.Start.Span, range.End.Span, descending: false).Any()
            || touched.Cleared?.Exists(earlier => earlier.Overlaps(range)) == true
        )
        {
            FailForClearedRow();
            return 0;
        }

        var size = rows.SizeOf(table, range, part.Known, position.Revision);
        if (size.Rows > 0)
        {
            DetachAll(touched.Name, range, size);
            (touched.Cleared ??= []).Add(range);
            (_cleared ??= []).Add(new RangeDelete(touched.Name, range, size, _touched.Count));
        }

        return size.Rows;
    }

    /// <summary>Takes the stored rows of a range off their leases, which clearing alone does not do.</summary>
    public void DetachAll(byte[] table, KeyRange range, TableSize size)
    {
        foreach (var (lease, row) in rows.LeasedRows(table, range, size))
        {
            Lists.Move(row, lease, to: 0);
        }
    }

    /// <summary>
    /// Lists a row with a lease that it is not on, so that <see cref="RowsOfLease"/> finds it. A lock's row is listed
    /// this way with the leases of its holder and its waiters.
    /// </summary>
    public void Attach(long lease, string table, ReadOnlySpan<byte> key) =>
        Lists.Set(lease, new RowId(Utf8(table), key.ToArray()), listed: true);

    public void Detach(long lease, string table, ReadOnlySpan<byte> key) =>
        Lists.Set(lease, new RowId(Utf8(table), key.ToArray()), listed: false);

    public IEnumerable<RowName> RowsOfLease(long lease)
    {
        const int AtOnce = IRowChanges.ExpectedAtOnce;
        var listed = Lists.RowsOf(lease);
        for (var at = 0; at < listed.Count; at++)
        {
            if (at % AtOnce == 0 && at + AtOnce <= listed.Count)
            {
                rows.ExpectInstead(CollectionsMarshal.AsSpan(listed).Slice(at, AtOnce));
            }

            yield return new RowName(Names.Of(listed[at].Table), listed[at].Key);
        }
    }

    public void OnLeaseEmptied(long lease) => (EmptiedLeases ??= []).Add(lease);

    /// <summary>
    /// Drops history: raises the floor (the oldest readable revision), at most to the revision before this transaction.
    /// </summary>
    /// <returns>The new floor.</returns>
    public long Compact(long revision)
    {
        Floor = Math.Max(Floor, Math.Min(revision, position.Revision));
        return Floor;
    }

    /// <summary>
    /// Jumps ahead to a revision, and raises the floor to it. For a revision that already exists, this only compacts.
    /// </summary>
    /// <returns>The new floor.</returns>
    public long Raise(long revision)
    {
        if (revision <= position.Revision)
        {
            return Compact(revision);
        }

        Invariant.Holds(_touched.Count == 0, "a transaction that raises the revision must do nothing else");
        // This transaction's revision is the one after the position's.
        position = position with
        {
            Revision = revision - 1,
        };
        Floor = revision;
        JumpsAhead = true;
        return Floor;
    }

    public void Fail(FailureKind kind, string detail) => Fail(new OperationFailure.Impossible(kind, detail));

    /// <summary>Fails the transaction, so that its changes are discarded. Only the first failure is reported.</summary>
    public void Fail(OperationFailure failure) => Failure ??= failure;

    // The history can't hold two changes of a row in one revision. A correct leader proposes no such transaction.
    private void FailForClearedRow() => Fail(FailureKind.OutOfRange, "a row is both written and cleared");

    private IEnumerable<KeyRange> Uncleared(string table, KeyRange range) =>
        range.Without(TableOf(table).Cleared ?? []);

    private RowMetadata FindUntouched(OverlayTable table, ReadOnlySpan<byte> key) =>
        table.IsCleared(key) ? RowMetadata.None : rows.Find(table.Name, key);

    private static Row ToRow(IRowIterator stored, bool withValue) =>
        new(
            stored.Key.ToArray(),
            withValue ? stored.Value.ToArray() : default,
            stored.ContentType,
            stored.Metadata.Revision,
            stored.Metadata.Created,
            stored.Metadata.Version,
            stored.Metadata.Lease
        );

    /// <summary>Sets a row's metadata, and moves the row to the list of its new lease.</summary>
    private void SetMetadata(OverlayRow row, in RowMetadata after)
    {
        var lease = row.Metadata.Lease;
        row.Metadata = after;
        if (lease != after.Lease)
        {
            Lists.Move(row.Id, lease, after.Lease);
        }
    }

    /// <summary>Returns a row's entry in the buffer, and adds one from the stored metadata if there is none.</summary>
    private OverlayRow Touch(string table, ReadOnlySpan<byte> key)
    {
        var touched = TableOf(table);
        if (touched.IsCleared(key))
        {
            FailForClearedRow();
        }

        return touched.Find(key) ?? AddTouched(touched, key, rows.Find(touched.Name, key));
    }

    private OverlayRow AddTouched(OverlayTable touched, ReadOnlySpan<byte> key, in RowMetadata stored)
    {
        var row = new OverlayRow(new RowId(touched.Name, key.ToArray()), stored);
        touched.Add(row);
        _touched.Add(row);
        return row;
    }

    private OverlayRow? FindTouched(string table, ReadOnlySpan<byte> key) =>
        _touched.Count > 0 ? TableOf(table).Find(key) : null;

    private byte[] Utf8(string table) => TableOf(table).Name;

    private OverlayTable TableOf(string table)
    {
        if (!_tables.TryGetValue(table, out var touched))
        {
            _tables.Add(table, touched = new OverlayTable(Encoding.UTF8.GetBytes(table)));
        }

        return touched;
    }
}
