namespace RaftCluster.StateMachine;

/// <summary>
/// Reads one record of the change log, as written by <see cref="ChangeList"/>: the changes of one revision.
/// <see cref="Next"/> moves to the next change, which the properties then describe.
/// </summary>
internal ref struct ChangeReader
{
    private readonly ReadOnlySpan<byte> _record;
    private SpanReader _reader;

    /// <summary>Reads the record's header, and stops before the first change.</summary>
    public ChangeReader(ReadOnlySpan<byte> record)
    {
        _record = record;
        _reader = new SpanReader(record, "change record");
        var format = _reader.U8("format");
        _reader.Require(
            format is ChangeList.Format or ChangeList.FormatWithRangeRemovals,
            "format is unknown: a newer version wrote it, or it is corrupt"
        );
        HasClearing = format == ChangeList.FormatWithRangeRemovals;
        Term = _reader.I64("term");
        Index = _reader.I64("index");
        Time = _reader.I64("time");
        Count = _reader.U32("count");
        // Only the format with range removals may also record a revision that changes nothing.
        _reader.Require(Count > 0 || HasClearing, "it has no change");
    }

    /// <summary>
    /// Whether the record has the format that allows a <see cref="ChangeOperation.Clear"/>, the removal of a whole
    /// range.
    /// </summary>
    public bool HasClearing { get; }

    public long Term { get; }

    public long Index { get; }

    /// <summary>That entry's time, in microseconds since 1970.</summary>
    public long Time { get; }

    public uint Count { get; }

    /// <summary>The kind of change. An expiry counts as a delete.</summary>
    public readonly ChangeOperation Kind => ExactKind == ChangeOperation.Expire ? ChangeOperation.Delete : ExactKind;

    public ChangeOperation ExactKind { get; private set; }

    public ReadOnlySpan<byte> Table { get; private set; }

    public ReadOnlySpan<byte> Key { get; private set; }

    /// <summary>The revision of the row's previous version; 0 for none.</summary>
    public long Previous { get; private set; }

    /// <summary>
    /// For a <see cref="ChangeOperation.Clear"/>, the exclusive end of the range that starts at <see cref="Key"/>;
    /// empty for no bound.
    /// </summary>
    public ReadOnlySpan<byte> End { get; private set; }

    /// <summary>For a <see cref="ChangeOperation.Clear"/>, the rows and bytes removed.</summary>
    public TableSize Size { get; private set; }

    /// <summary>The offset of the next change; after the last change, the record's length.</summary>
    public readonly int Offset => _reader.Offset;

    /// <summary>Continues at an earlier value of <see cref="Offset"/>.</summary>
    public void Seek(int offset) => _reader = _reader.At(offset);

    /// <summary>Reads the next change; returns false at the end.</summary>
    public bool Next()
    {
        if (_reader.AtEnd)
        {
            return false;
        }

        ExactKind = (ChangeOperation)_reader.U8("operation");
        _reader.Require(ExactKind is >= ChangeOperation.Insert and <= ChangeOperation.Expire, "operation is unknown");
        Table = _reader.Slice(_reader.U8("table length"), "table");
        Key = _reader.Key("key");
        if (Kind == ChangeOperation.Clear)
        {
            End = _reader.Key("end");
            Size = new TableSize(_reader.I64("rows"), _reader.I64("bytes"));
            Previous = 0;
            return true;
        }

        Previous = _reader.I64("previous revision");
        return true;
    }
}
