using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// Iterates over the change log of a view, without copying the records out of RocksDB. A row's current version takes
/// one lookup; older versions are found by <see cref="HistoryLookup"/>. A range that was cleared at once is one change
/// in the log, and is expanded into a delete for each row unless <see cref="ShowsRanges"/> is set. The floor is the
/// oldest revision that is still readable.
/// </summary>
/// <remarks>
/// The caller calls <see cref="NextTransaction"/>, and then <see cref="NextChange"/> until it returns false. The log
/// has one record for each revision, with keys but no values, so a row's versions are read only on request.
/// </remarks>
internal sealed class ChangeIterator : IChangeIterator
{
    /// <summary>The overhead that each row of a cleared range adds to <see cref="Length"/>.</summary>
    private const int BytesPerClearedRow = 64;

    private readonly ReadView _view;
    private readonly ChangeRecords _records;
    private readonly HistoryLookup _history;

    // The current change's row key: the table's length (one byte), the table, and the key.
    private byte[] _rowKey = [];

    // The offset of the next change in the current transaction's record; 0 for its start.
    private int _nextOffset;

    // The length of the table's name in _rowKey, and how much of that buffer is in use.
    private int _tableLength;
    private int _rowKeyLength;

    // The revision of the version that the current change replaced or removed.
    private long _previousRevision;

    private long _nextRevision;
    private bool _started;

    // Tells which site wrote a change of a shared table. It is created at the first request.
    private WritingSites? _sites;

    // The exclusive end of the current change, if that is a cleared range.
    private byte[] _end = [];

    // While a cleared range is expanded into deletes: its rows, the key after which to resume, and the offset of the
    // change after the range.
    private ClearedRows? _rowsOfRange;
    private ReadOnlyMemory<byte> _resumeAfterKey;
    private int _offsetAfterRange;

    // Only these rows of a cleared range are expanded. A null table means any.
    private byte[]? _wantedTable;
    private KeyRange _wantedKeys = KeyRange.All;

    /// <summary>Opens the iterator.</summary>
    /// <param name="from">The start position, not before the view's floor.</param>
    public ChangeIterator(ReadView view, ChangePosition from)
    {
        _view = view;
        // There is no revision 0.
        _nextRevision = Math.Max(1, from.Revision);
        _nextOffset = from.Offset;
        _resumeAfterKey = from.After;
        _records = new ChangeRecords(view);
        _history = new HistoryLookup(view);
    }

    /// <summary>The rows of the same view, for <see cref="ReadSite"/>.</summary>
    public IRowReader? Rows { get; init; }

    /// <summary>Where a later iterator can resume. Within a cleared range, it includes the current key.</summary>
    public ChangePosition Position => new(Revision, _nextOffset, _rowsOfRange is null ? default : Key.ToArray());

    /// <summary>Whether a cleared range appears as one change, with <see cref="End"/> and <see cref="Size"/>.</summary>
    public bool ShowsRanges { get; set; }

    public bool ShowsIndexes { get; set; }

    public ReadOnlySpan<byte> End => _end;

    public TableSize Size { get; private set; }

    public long Revision { get; private set; }

    public long Term { get; private set; }

    public long Index { get; private set; }

    public long Time { get; private set; }

    public long Count { get; private set; }

    /// <summary>The bytes of the transaction's record, as a measure of the cost of iterating over it.</summary>
    public int Length { get; private set; }

    public ChangeOperation Kind { get; private set; }

    public ChangeOperation ExactKind { get; private set; }

    public ReadOnlySpan<byte> Table => _rowKey.AsSpan(1, _tableLength);

    public ReadOnlySpan<byte> Key => _rowKey.AsSpan(1 + _tableLength, _rowKeyLength - 1 - _tableLength);

    public ReadOnlySpan<byte> StoredKey => _rowKey.AsSpan(0, _rowKeyLength);

    /// <summary>
    /// Declares which rows the caller needs, so that the other rows of a cleared range can be skipped.
    /// </summary>
    public void Narrow(byte[]? table, KeyRange keys)
    {
        _wantedTable = table;
        _wantedKeys = keys;
    }

    /// <summary>Moves to the next revision, before its first change; false after the last.</summary>
    public bool NextTransaction()
    {
        CloseRange();
        if (_nextRevision > _view.Position.Revision)
        {
            return false;
        }

        if (!_records.MoveTo(_nextRevision))
        {
            _nextRevision = _records.MovePastSkipped(_nextRevision);
        }

        Revision = _nextRevision;
        var record = new ChangeReader(_records.Current);
        Term = record.Term;
        Index = record.Index;
        Time = record.Time;
        Count = record.Count;
        Length = _records.Current.Length;
        if (record.HasClearing && !ShowsRanges)
        {
            CountClearedRows(record);
        }

        // Start at the first change, where the reader is now. But the iterator's first transaction starts at the offset
        // that the caller gave, if any.
        var isResumed = !_started && _nextOffset != 0;
        if (!isResumed)
        {
            _nextOffset = record.Offset;
        }

        _started = true;
        _nextRevision++;
        return true;
    }

    /// <summary>Moves to the next change of the current transaction; false after the last.</summary>
    public bool NextChange()
    {
        Expect.That(Revision > 0, "the iterator must be positioned on a transaction");

        // Inside a cleared range, return its next row. After its last one, continue with the change behind the range.
        if (_rowsOfRange is not null)
        {
            if (NextOfRange())
            {
                return true;
            }

            _nextOffset = _offsetAfterRange;
            CloseRange();
        }

        var record = new ChangeReader(_records.Current);
        record.Seek(_nextOffset);
        do
        {
            _nextOffset = record.Offset;
            if (!record.Next())
            {
                return false;
            }
        } while (!ShowsIndexes && record.Table.StartsWith(SystemTables.IndexPrefix));

        // The recursive call returns the range's first row, or the next change if none of its rows is wanted.
        if (record.Kind == ChangeOperation.Clear && !ShowsRanges)
        {
            OpenRange(record);
            return NextChange();
        }

        SetCurrentChange(record);
        return true;
    }

    /// <summary>Goes back before the current transaction's first change.</summary>
    public void Rewind()
    {
        Expect.That(Revision > 0, "the iterator must be positioned on a transaction");
        CloseRange();
        _nextOffset = ChangeList.HeaderLength;
    }

    /// <summary>Reads the version before the change; null for an insert, or if compaction has dropped it.</summary>
    public Row? ReadBefore()
    {
        if (Kind == ChangeOperation.Insert)
        {
            return null;
        }

        // Try the history first, because the version has usually moved there. A row of a cleared range may still be in
        // its original place.
        var row = _history.FindReplaced(StoredKey, _previousRevision, Revision)
            ? ReadFromHistory()
            : ReadCurrent(_previousRevision, out _);
        Expect.That(
            row is not null || Revision <= _view.Floor,
            "a version that a change superseded must be kept as long as the change"
        );
        return row;
    }

    /// <summary>Reads the name of the site that wrote the change; null unless its table is shared.</summary>
    public string? ReadSite()
    {
        if (Rows is null)
        {
            return null;
        }

        _sites ??= new WritingSites(Rows);
        return _sites.Of(Table, Key, Revision);
    }

    /// <summary>Reads the version that the change wrote; null for a delete.</summary>
    public Row? ReadAfter()
    {
        if (Kind == ChangeOperation.Delete)
        {
            return null;
        }

        // The version is usually still the current one. Otherwise a later change has moved it to the history.
        var row =
            ReadCurrent(Revision, out var current)
            ?? (_history.FindWritten(StoredKey, current, Revision) ? ReadFromHistory() : null);
        Expect.That(
            row is not null || Revision <= _view.Floor,
            "a version that a change wrote must be kept as long as the change"
        );
        return row;
    }

    public void Dispose()
    {
        CloseRange();
        _records.Dispose();
        _history.Dispose();
    }

    private void SetCurrentChange(in ChangeReader record)
    {
        _end = record.End.ToArray();
        Size = record.Size;
        _nextOffset = record.Offset;
        _previousRevision = record.Previous;
        Kind = record.Kind;
        ExactKind = record.ExactKind;
        _tableLength = record.Table.Length;
        _rowKeyLength = RowKey.Write(ref _rowKey, record.Table, record.Key);
    }

    // Starts to expand a cleared range, limited to the keys that the caller wants and has not seen yet.
    private void OpenRange(in ChangeReader record)
    {
        _offsetAfterRange = record.Offset;
        // A key followed by a zero byte is the smallest key after it.
        byte[] start = _resumeAfterKey.IsEmpty ? record.Key.ToArray() : [.. _resumeAfterKey.Span, 0];
        _resumeAfterKey = default;
        var (from, to) = RowKey.Range(record.Table, new KeyRange(start, record.End.ToArray()));

        // Intersect it with the wanted keys. Row keys start with their table, so another table leaves nothing.
        var (wantedFrom, wantedTo) = RowKey.Range(_wantedTable ?? record.Table, _wantedKeys);
        from = from.AsSpan().SequenceCompareTo(wantedFrom) < 0 ? wantedFrom : from;
        to = to.AsSpan().SequenceCompareTo(wantedTo) > 0 ? wantedTo : to;
        if (from.AsSpan().SequenceCompareTo(to) >= 0)
        {
            _nextOffset = _offsetAfterRange;
            return;
        }

        _tableLength = record.Table.Length;
        // Write only the table. NextOfRange appends each key.
        _rowKeyLength = RowKey.Write(ref _rowKey, record.Table, key: default);
        _rowsOfRange = new ClearedRows(_view, from, to, Revision);
    }

    /// <summary>Moves to the next row of the cleared range, and shows it as a delete; false after the last.</summary>
    private bool NextOfRange()
    {
        if (!_rowsOfRange!.Next())
        {
            return false;
        }

        _previousRevision = _rowsOfRange.Previous;
        Kind = ExactKind = ChangeOperation.Delete;
        _rowKeyLength = 1 + _tableLength + _rowsOfRange.Key.Length;
        RowKey.EnsureCapacity(ref _rowKey, _rowKeyLength);
        _rowsOfRange.Key.CopyTo(_rowKey.AsSpan(1 + _tableLength));
        return true;
    }

    private void CloseRange()
    {
        _rowsOfRange?.Dispose();
        _rowsOfRange = null;
    }

    /// <summary>
    /// Recomputes <see cref="Count"/> and <see cref="Length"/>, counting each row of a cleared range.
    /// </summary>
    private void CountClearedRows(ChangeReader record)
    {
        Count = 0;
        var length = (long)Length;
        while (record.Next())
        {
            var isExpanded = record.Kind == ChangeOperation.Clear && !record.Table.StartsWith(SystemTables.IndexPrefix);
            var size = isExpanded ? record.Size : new TableSize(Rows: 1, Bytes: 0);
            Count += size.Rows;
            length += size.Bytes + (BytesPerClearedRow * size.Rows);
        }

        Length = (int)Math.Min(length, int.MaxValue);
    }

    /// <summary>
    /// Reads the row's current version if the given revision wrote it; otherwise returns null. In both cases it gives
    /// the current metadata, from which a search can step back to older versions.
    /// </summary>
    private Row? ReadCurrent(long revision, out RowMetadata current)
    {
        using var stored = _view.Database.Get(Family.Rows, StoredKey, _view.ReadOptions);
        var record = stored.Found ? RowRecord.Read(stored.Bytes) : default;
        current = record.Metadata;
        return stored.Found && current.Revision == revision ? record.ToRow(Key) : null;
    }

    private Row ReadFromHistory() => RowRecord.Read(_history.Value).ToRow(Key);
}
