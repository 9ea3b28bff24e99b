using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>The revisions that one leader made in one term.</summary>
/// <param name="Id">A random number, never 0. Unlike a term, it does not come twice after a rollback.</param>
/// <param name="First">Its first revision. It ends where the next timeline begins.</param>
public readonly record struct Timeline(ulong Id, long Term, long First);

/// <summary>A revision with the id of its timeline. Unlike the number alone, this is never used twice.</summary>
/// <param name="Timeline">The id of the revision's timeline; 0 if that is not known, as below state version 7.</param>
public readonly record struct TimelinePosition(ulong Timeline, long Revision);

/// <summary>How a position relates to a node's history.</summary>
public enum PositionVerdict
{
    /// <summary>This history has it, or it names no timeline and so proves nothing.</summary>
    Belongs,

    /// <summary>
    /// It is beyond this node's revision. Either this node lags, or the position is lost. A linearizable read rules out
    /// the former.
    /// </summary>
    Ahead,

    /// <summary>This history went another way: the cluster has started on an earlier copy of its disks.</summary>
    Lost,

    /// <summary>It is older than all timelines that are still listed.</summary>
    Forgotten,
}

/// <summary>
/// The timelines of a store. They tell whether a position that a client or another site remembers still belongs to this
/// history. A cluster that is started on an earlier copy of its disks can't notice that by itself, and uses revision
/// numbers again.
/// </summary>
/// <remarks>
/// For example, a client has read revision 100 in timeline A. The cluster restarts on disks from revision 90, and its
/// next leader begins timeline B at 91. Once there is a new revision 100, it is in B, so the client's position is lost.
/// </remarks>
/// <param name="Listed">The newest timelines, oldest first.</param>
/// <param name="Revision">The revision up to which the list is complete.</param>
public readonly record struct Timelines(ImmutableArray<Timeline> Listed, long Revision)
{
    public const int MaxCount = 4096;

    private const byte Format = 1;

    /// <summary>The newest timeline; one with the id 0 and the term 0 if there is none.</summary>
    public Timeline Last => Listed.IsEmpty ? default : Listed[^1];

    /// <summary>The position of a revision. It names no timeline if none that is listed has the revision.</summary>
    public TimelinePosition At(long revision)
    {
        // Most revisions that are asked for are in the last timeline.
        var at = revision <= Revision ? Listed.Length - 1 : -1;
        while (at >= 0 && Listed[at].First > revision)
        {
            at--;
        }

        return new TimelinePosition(at < 0 ? 0 : Listed[at].Id, revision);
    }

    /// <summary>Compares a position with this history.</summary>
    public PositionVerdict Judge(TimelinePosition position)
    {
#if CHAOS
        position = Mutant.Is(SiteMutants.TrustLostPositions) ? position with { Timeline = 0 } : position;
#endif
        if (position.Timeline == 0 || At(position.Revision) == position)
        {
            return PositionVerdict.Belongs;
        }

        if (position.Revision > Revision)
        {
            return PositionVerdict.Ahead;
        }

        var isBeforeList = Listed.Length == MaxCount && position.Revision < Listed[0].First;
        return isBeforeList ? PositionVerdict.Forgotten : PositionVerdict.Lost;
    }

    /// <summary>
    /// The list after a log entry that has created revisions. The first such entry of a term adds a timeline.
    /// </summary>
    /// <param name="entry">The entry's id, which is random.</param>
    /// <param name="isRestore">
    /// Whether it begins a restored cluster. That adds one too, so that the old cluster's last one ends.
    /// </param>
    internal ImmutableArray<Timeline> After(RequestId entry, long term, bool isRestore = false)
    {
        if (!Listed.IsEmpty && Last.Term == term && !isRestore)
        {
            return Listed;
        }

        Invariant.Holds(Last.First <= Revision, "timelines must be in order, and each must have a revision");
        var kept = Listed.Length == MaxCount ? Listed.RemoveAt(0) : Listed;
        return kept.Add(new Timeline(Math.Max(1, entry.High ^ entry.Low), term, Revision + 1));
    }

    internal static byte[] Encode(ImmutableArray<Timeline> listed)
    {
        var writer = new ByteWriter();
        writer.U8(Format);
        foreach (var timeline in listed)
        {
            writer.I64(unchecked((long)timeline.Id));
            writer.I64(timeline.Term);
            writer.I64(timeline.First);
        }

        return writer.End();
    }

    internal static ImmutableArray<Timeline> Decode(ReadOnlySpan<byte> note)
    {
        var reader = new SpanReader(note, "timelines");
        reader.Require(reader.U8("format") == Format, "format is unknown");
        var listed = ImmutableArray.CreateBuilder<Timeline>();
        while (!reader.AtEnd)
        {
            listed.Add(new Timeline(unchecked((ulong)reader.I64("id")), reader.I64("term"), reader.I64("revision")));
        }

        return listed.ToImmutable();
    }
}
