namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// A range whose rows a <see cref="Clearing"/> has removed at once. They remain in <see cref="Family.Rows"/>, hidden
/// from readers, until <see cref="Settlement"/> has moved them to the history. It is stored in
/// <see cref="Family.Meta"/>:
/// <code>
/// key    = "cleared:", revision:u64 (big-endian), number:u8 unless that is 0
/// record = format:u8 (1 to 4), from, to, next, each length:u16 and a row's key with its table, bytes:i64,
///          in format 4 also lease:i64
/// </code>
/// </summary>
/// <param name="Revision">The revision that removed them.</param>
/// <param name="From">The first row key.</param>
/// <param name="To">The exclusive end, as a row key.</param>
/// <param name="Next">The row key from which rows remain to be moved.</param>
/// <param name="Bytes">The total bytes of their keys and values.</param>
internal sealed record ClearedRange(long Revision, byte[] From, byte[] To, byte[] Next, long Bytes)
{
    private const byte Format = 1;

    // For a range that is not the first one of its revision.
    private const byte FormatWithNumber = 2;

    // For a range whose hidden rows stay listed with their leases.
    private const byte FormatOfListed = 3;

    private const byte FormatOfLease = 4;

    /// <summary>
    /// Whether each row stays in the <see cref="LeaseIndex"/> until it is moved, and is hidden there too. Such a range
    /// is the only one of its revision.
    /// </summary>
    public bool StaysListed { get; init; }

    /// <summary>
    /// If set, the range has only the rows of this lease, which has ended. They stay in the <see cref="LeaseIndex"/>
    /// too, and the change log lists each of them, as if they had been deleted one by one.
    /// </summary>
    public long Lease { get; private init; }

    /// <summary>How many ranges the same revision has cleared before this one.</summary>
    public byte Number { get; init; }

    public byte[] Key => Number == 0 ? MetaRecords.ClearedKey(Revision) : [.. MetaRecords.ClearedKey(Revision), Number];

    public static ClearedRange OfLease(long lease, long revision, long bytes) =>
        new(revision, From: [], To: [byte.MaxValue], Next: [], bytes) { Lease = lease };

    public byte[] Write()
    {
        var writer = new ByteWriter();
        Invariant.Holds(!StaysListed || Number == 0, "a drop must clear only one range");
        writer.U8(
            Lease > 0 ? FormatOfLease
            : StaysListed ? FormatOfListed
            : Number == 0 ? Format
            : FormatWithNumber
        );
        foreach (var rowKey in (ReadOnlySpan<byte[]>)[From, To, Next])
        {
            writer.Key(rowKey);
        }

        writer.I64(Bytes);
        if (Lease > 0)
        {
            writer.I64(Lease);
        }

        return writer.End();
    }

    public static ClearedRange Read(ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        var reader = new SpanReader(record, "cleared range");
        var format = reader.U8("format");
        reader.Require(
            format is >= Format and <= FormatOfLease,
            "format is unknown: a newer version wrote it, or it is corrupt"
        );
        var from = reader.Key("from").ToArray();
        var to = reader.Key("to").ToArray();
        var next = reader.Key("next").ToArray();
        var bytes = reader.I64("bytes");
        var lease = format == FormatOfLease ? reader.I64("lease") : 0;
        reader.Require(reader.AtEnd, "unexpected trailing bytes");
        return new ClearedRange(MetaRecords.RevisionOfCleared(key), from, to, next, bytes)
        {
            Number = key.Length > MetaRecords.ClearedPrefix.Length + sizeof(long) ? key[^1] : default,
            Lease = lease,
            StaysListed = format == FormatOfListed,
        };
    }

    /// <summary>Whether this clearing removed the version of a row that was written at a revision.</summary>
    /// <param name="lease">The lease of that version.</param>
    public bool Contains(ReadOnlySpan<byte> rowKey, long written, long lease) =>
        written < Revision
        && (Lease == 0 || Lease == lease)
        && rowKey.SequenceCompareTo(From) >= 0
        && rowKey.SequenceCompareTo(To) < 0;
}

/// <summary>An immutable list of the cleared ranges whose rows are still in place, in revision order.</summary>
internal sealed class ClearedRanges
{
    public static readonly ClearedRanges None = new([]);

    private readonly ClearedRange[] _ranges;

    private ClearedRanges(ClearedRange[] ranges) => _ranges = ranges;

    public bool Any => _ranges.Length > 0;

    public int Count => _ranges.Length;

    public ClearedRange? Oldest => _ranges is [var oldest, ..] ? oldest : null;

    public static ClearedRanges Read(Database database)
    {
        var ranges = new List<ClearedRange>();
        var prefix = MetaRecords.ClearedPrefix;
        // Read all keys with the prefix, in the newest state (no snapshot).
        using var cursor = new Cursor(
            database,
            Family.Meta,
            snapshot: 0,
            from: prefix,
            to: [.. prefix[..^1], (byte)(prefix[^1] + 1)]
        );
        for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
        {
            ranges.Add(ClearedRange.Read(cursor.Key, cursor.Value));
        }

        return ranges.Count == 0 ? None : new ClearedRanges([.. ranges]);
    }

    /// <summary>
    /// The revision that cleared a version which is still in <see cref="Family.Rows"/>; 0 if the version is the row's
    /// current one.
    /// </summary>
    /// <param name="rowKey">The row's key, with its table.</param>
    /// <param name="record">The version's <see cref="RowRecord"/>.</param>
    /// <param name="at">As of this revision.</param>
    public long RevisionOf(ReadOnlySpan<byte> rowKey, ReadOnlySpan<byte> record, long at = long.MaxValue) =>
        Any ? RevisionOf(rowKey, RowRecord.RevisionOf(record), RowRecord.LeaseOf(record), at) : 0;

    /// <summary>The same for the version that a revision has written, on a lease or on none.</summary>
    public long RevisionOf(ReadOnlySpan<byte> rowKey, long written, long lease, long at = long.MaxValue)
    {
        foreach (var range in _ranges)
        {
            if (range.Revision > at)
            {
                break;
            }

            if (range.Contains(rowKey, written, lease))
            {
                return range.Revision;
            }
        }

        return 0;
    }

    /// <summary>Whether the <see cref="LeaseIndex"/> may have hidden rows of a dropped table.</summary>
    public bool StayListedIn(ReadOnlySpan<byte> table)
    {
        foreach (var range in _ranges)
        {
            if (range.StaysListed && RowKey.TableOf(range.From).SequenceEqual(table))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Whether a hidden row of a lease would still be in the <see cref="LeaseIndex"/>.</summary>
    public bool StayListed(long lease, ReadOnlySpan<byte> rowKey)
    {
        foreach (var range in _ranges)
        {
            if (range.Lease == lease)
            {
                return true;
            }
        }

        return StayListedIn(RowKey.TableOf(rowKey));
    }

    /// <summary>Whether the row of a key that the <see cref="LeaseIndex"/> has stored is hidden.</summary>
    /// <param name="view">The view that has these ranges; null for the newest state.</param>
    public bool HidesListed(ReadOnlySpan<byte> key, Database database, ReadView? view = null)
    {
        var rowKey = LeaseIndex.RowKeyOf(key);
        if (!StayListed(LeaseIndex.LeaseOf(key), rowKey))
        {
            return false;
        }

        using var row = view is null
            ? database.Get(Family.Rows, rowKey)
            : database.Get(Family.Rows, rowKey, view.ReadOptions);
        return row.Found && RevisionOf(rowKey, row.Bytes) > 0;
    }

    /// <summary>Whether one of the ranges was cleared by this revision.</summary>
    public bool Contains(long revision) => Array.Exists(_ranges, range => range.Revision == revision);

    /// <summary>Whether hidden rows may be stored between these row keys.</summary>
    public bool MayHideIn(byte[] from, byte[] to) => Any && Overlap(_ranges, from, to);

    public byte CountOf(long revision) => checked((byte)_ranges.Count(range => range.Revision == revision));

    /// <summary>Whether a range that was cleared after a revision overlaps these row keys.</summary>
    public bool OverlapsAfter(long revision, byte[] from, byte[] to) => Overlap(After(revision), from, to);

    /// <summary>The ranges that were cleared after a revision with all their rows, so not those of leases.</summary>
    public ClearedRange[] After(long revision) =>
        Any ? Array.FindAll(_ranges, range => range.Revision > revision && range.Lease == 0) : [];

    public ClearedRanges With(ClearedRange range) => new([.. _ranges, range]);

    /// <summary>Replaces the oldest range after progress, or removes it if <paramref name="range"/> is null.</summary>
    public ClearedRanges WithOldest(ClearedRange? range)
    {
        if (range is not null)
        {
            return new([range, .. _ranges[1..]]);
        }

        if (_ranges.Length == 1)
        {
            return None;
        }

        return new(_ranges[1..]);
    }

    private static bool Overlap(ClearedRange[] ranges, byte[] from, byte[] to) =>
        Array.Exists(ranges, range => new KeyRange(from, to).Overlaps(new(range.From, range.To)));
}
