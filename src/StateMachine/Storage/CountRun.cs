using System.Buffers.Binary;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// One immutable run of the <see cref="CountIndex"/>: the sorted keys that a span of revisions added (+1) or
/// removed (-1). Adding up the runs counts the rows of a range without reading them. A run is stored in
/// <see cref="Family.Meta"/>, as one record that describes it and as blocks of its keys:
/// <code>
/// name                    = end:u64, start:u64 (both big-endian)
/// "count:", name          = format:u8 (1), level:u8, keys, sum, bytes, cleared rows (each i64), (from, to) × n
/// "tally:", name, row key = the block that ends with this key: see <see cref="CountBlock"/>
/// </code>
/// </summary>
/// <param name="Start">The last revision before the run.</param>
/// <param name="End">Its last revision.</param>
internal sealed record CountRun(long Start, long End)
{
    /// <summary>The length of a key's prefix and the run's name together.</summary>
    public const int NameLength = PrefixLength + (2 * sizeof(long));

    // The length of both RunPrefix and BlockPrefix.
    private const int PrefixLength = 6;
    private const byte Format = 1;

    public static ReadOnlySpan<byte> RunPrefix => "count:"u8;

    public static ReadOnlySpan<byte> BlockPrefix => "tally:"u8;

    /// <summary>
    /// How many times its keys were merged. Several runs of one level merge into one of the next, and the shorter runs
    /// stay for counts at old revisions.
    /// </summary>
    public byte Level { get; init; }

    public long Keys { get; init; }

    /// <summary>The added keys minus the removed ones.</summary>
    public long Sum { get; init; }

    /// <summary>The length of its blocks.</summary>
    public long Bytes { get; init; }

    /// <summary>The ranges of row keys that it cleared. Earlier runs are ignored within them.</summary>
    public IReadOnlyList<(byte[] From, byte[] To)> Clears { get; init; } = [];

    /// <summary>How many rows those ranges had.</summary>
    public long ClearedRows { get; init; }

    /// <summary>
    /// About how many keys of earlier runs this run makes obsolete: the keys that it removes, and the rows that it
    /// clears. Keys is added + removed, and Sum is added - removed, so half their difference is the removed keys.
    /// </summary>
    public long Removed => ((Keys - Sum) / 2) + ClearedRows;

    /// <summary>
    /// A run's key in <see cref="Family.Meta"/>. Among runs with one end, the longest comes first, so a seek with the
    /// start 0 finds that one.
    /// </summary>
    public static byte[] NameOf(ReadOnlySpan<byte> prefix, long end, long start = 0)
    {
        var name = new byte[NameLength];
        prefix.CopyTo(name);
        BinaryPrimitives.WriteInt64BigEndian(name.AsSpan(prefix.Length), end);
        BinaryPrimitives.WriteInt64BigEndian(name.AsSpan(prefix.Length + sizeof(long)), start);
        return name;
    }

    /// <summary>The revisions of the run that a key belongs to.</summary>
    public static (long Start, long End) SpanOf(ReadOnlySpan<byte> key) =>
        (
            BinaryPrimitives.ReadInt64BigEndian(key[(NameLength - sizeof(long))..]),
            BinaryPrimitives.ReadInt64BigEndian(key[RunPrefix.Length..])
        );

    /// <summary>
    /// Finds the longest runs that follow each other without a gap from revision 0 on, the oldest first. For example,
    /// the runs 0-80, 80-90 and 90-100 cover the revision 95.
    /// </summary>
    /// <param name="runs">A cursor over the keys with <see cref="RunPrefix"/>.</param>
    /// <param name="revision">
    /// The runs lead to the first run end at or after this revision, or else to the last one.
    /// </param>
    public static List<CountRun> Cover(Cursor runs, long revision)
    {
        var cover = new List<CountRun>();
        var end = 0L;
        if (runs.AtOrAfter(NameOf(RunPrefix, revision)) || runs.Last())
        {
            end = SpanOf(runs.Key).End;
        }

        // Go backwards: take the longest run that ends here, and continue at its start.
        for (; end > 0; end = cover[^1].Start)
        {
            var isThere = runs.AtOrAfter(NameOf(RunPrefix, end)) && SpanOf(runs.Key).End == end;
            Expect.That(isThere, "the count index must have no gap between its runs");
            cover.Add(Read(runs.Key, runs.Value));
        }

        cover.Reverse();
        return cover;
    }

    /// <summary>The exclusive upper bound of the keys with a prefix.</summary>
    public static byte[] EndOfPrefix(ReadOnlySpan<byte> prefix) => [.. prefix, byte.MaxValue];

    public byte[] Name(ReadOnlySpan<byte> prefix) => NameOf(prefix, End, Start);

    public byte[] Write()
    {
        var writer = new ByteWriter();
        writer.U8(Format);
        writer.U8(Level);
        writer.I64(Keys);
        writer.I64(Sum);
        writer.I64(Bytes);
        writer.I64(ClearedRows);
        foreach (var (from, to) in Clears)
        {
            writer.Key(from);
            writer.Key(to);
        }

        return writer.End();
    }

    private static CountRun Read(ReadOnlySpan<byte> key, ReadOnlySpan<byte> record)
    {
        var (start, end) = SpanOf(key);
        var reader = new SpanReader(record, "run of the count index");
        reader.Require(reader.U8("format") == Format, "format is unknown: a newer version wrote it, or it is corrupt");
        reader.Require(start < end, "it has no revision");
        var clears = new List<(byte[], byte[])>();
        var run = new CountRun(start, end)
        {
            Level = reader.U8("level"),
            Keys = reader.I64("keys"),
            Sum = reader.I64("sum"),
            Bytes = reader.I64("bytes"),
            ClearedRows = reader.I64("cleared rows"),
            Clears = clears,
        };
        while (!reader.AtEnd)
        {
            clears.Add((reader.Key("from").ToArray(), reader.Key("to").ToArray()));
        }

        return run;
    }
}
