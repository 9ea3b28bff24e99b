using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>The revisions that a restore or a recovery has skipped: the old cluster may have used them.</summary>
/// <param name="After">The last revision that was restored.</param>
/// <param name="End">The next revision that exists. It has no changes.</param>
/// <param name="Shared">
/// The last revision that is as the old cluster had it. That is <paramref name="After"/>, unless a recovery has left
/// out a write.
/// </param>
/// <param name="Time">The time of the revisions that the restore has added, in microseconds since 1970.</param>
public readonly record struct RevisionGap(long After, long End, long Shared, long Time);

/// <summary>
/// The gaps of a store's history. Whoever names a revision in one has seen writes that are lost, and must be told so.
/// Whatever counts revisions leaves them out.
/// </summary>
/// <param name="Listed">Oldest first.</param>
public sealed record RevisionGaps(ImmutableArray<RevisionGap> Listed)
{
    private const byte Format = 1;

    public static RevisionGaps None { get; } = new([]);

    /// <summary>The newest gap; the default, which ends at revision 0, if there is none.</summary>
    public RevisionGap Last => Listed.IsEmpty ? default : Listed[^1];

    /// <summary>The gap that has a revision; null if it was not skipped.</summary>
    public RevisionGap? Find(long revision) => First(gap => gap.After < revision && revision < gap.End);

    /// <summary>
    /// The gap in which a reader of changes has lost its place; null if it can continue at a revision. A reader that
    /// has seen exactly the restored revision asks for the first skipped one, and continues across the gap.
    /// </summary>
    public RevisionGap? FindStart(long next) => First(gap => gap.After + 1 < next && next < gap.End);

    /// <summary>The same, and also the gap before which the reader may have seen a write that was left out.</summary>
    public RevisionGap? FindDivergence(long next) => First(gap => gap.Shared + 1 < next && next < gap.End);

    /// <summary>The revision itself, or the last one before its gap.</summary>
    public long AtOrBefore(long revision) => Find(revision)?.After ?? revision;

    /// <summary>How many revisions follow one, up to another. The empty one that ends a gap is not counted.</summary>
    public long Count(long after, long last) =>
        last - after - Listed.Sum(gap => Math.Max(0, Math.Min(last, gap.End) - Math.Max(after, gap.After)));

    /// <summary>The revision that a number of others follow, up to the newest; 0 if there are not that many.</summary>
    public long Back(long newest, long count)
    {
        var revision = newest - Math.Min(count, newest);
        for (var at = Listed.Length - 1; at >= 0 && revision <= Listed[at].End; at--)
        {
            revision -= Listed[at].End - Listed[at].After;
        }

        return Math.Max(0, revision);
    }

    internal static RevisionGaps Decode(ReadOnlySpan<byte> note)
    {
        if (note.IsEmpty)
        {
            return None;
        }

        var reader = new SpanReader(note, "revision gaps");
        reader.Require(reader.U8("format") == Format, "format is unknown");
        var listed = ImmutableArray.CreateBuilder<RevisionGap>();
        while (!reader.AtEnd)
        {
            listed.Add(new RevisionGap(reader.I64("start"), reader.I64("end"), reader.I64("fork"), reader.I64("time")));
        }

        return new RevisionGaps(listed.ToImmutable());
    }

    internal byte[] Encode()
    {
        var writer = new ByteWriter();
        writer.U8(Format);
        foreach (var gap in Listed)
        {
            writer.WriteNumbers(gap.After, gap.End, gap.Shared, gap.Time);
        }

        return writer.End();
    }

    private RevisionGap? First(Func<RevisionGap, bool> matches) =>
        Listed.FirstOrDefault(matches) is { End: > 0 } gap ? gap : null;
}
