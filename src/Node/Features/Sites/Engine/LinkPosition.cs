using System.Text.Json.Serialization;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Identifies one transaction in a site's history, so that a rollback of that site's disks can be detected. The link
/// that pulls a site's changes remembers the position of the last transaction that it has applied. If the site later
/// reports a different position for the same revision, it has lost that transaction, and has used the revision again.
/// <para>
/// Two things tell such transactions apart. The timeline is a random id that each new leader draws for its revisions.
/// The time serves where that fails: a stored position may have no timeline, and a leader that is rolled back
/// together with its memory, as in a snapshot of a virtual machine, stays on the same one.
/// </para>
/// </summary>
/// <param name="Time">Its time, in microseconds since 1970.</param>
/// <param name="Timeline">
/// The id of its timeline; null for none. Its JSON name is short, because each write of a link stores it.
/// </param>
internal sealed record LinkPosition(long Revision, long Time, [property: JsonPropertyName("on")] ulong? Timeline = null)
{
    /// <summary>The position without its time.</summary>
    [JsonIgnore]
    public TimelinePosition OnTimeline => new(Timeline ?? 0, Revision);

    /// <summary>The position of a revision; null when the history does not have it.</summary>
    public static LinkPosition? Of(IRowReader rows, long revision)
    {
        // Revision 0 is the empty store, and has no transaction.
        if (revision < Math.Max(1, rows.OldestRevision) || revision > rows.Position.Revision)
        {
            return null;
        }

        // Only the time is needed, so the delete of a key range need not be expanded into its rows.
        using var iterator = rows.Changes(new ChangePosition(revision));
        iterator.ShowsRanges = true;
        return iterator.NextTransaction() && iterator.Revision == revision ? Of(rows, iterator) : null;
    }

    /// <summary>The position of an iterator's transaction.</summary>
    public static LinkPosition Of(IRowReader rows, IChangeIterator transaction) =>
        new(
            transaction.Revision,
            transaction.Time,
            rows.Timelines.At(transaction.Revision).Timeline is not 0 and var timeline ? timeline : null
        );

    /// <summary>
    /// Whether a site has reported two transactions under one revision, and so was rolled back. A missing position
    /// proves nothing.
    /// </summary>
    public static bool Differ(LinkPosition? one, LinkPosition? other)
    {
        if (one is null || other is null || one.Revision != other.Revision)
        {
            return false;
        }

        var haveBothTimelines = one.Timeline is not null && other.Timeline is not null;
        return one.Time != other.Time || (haveBothTimelines && one.Timeline != other.Timeline);
    }

    /// <summary>
    /// Whether this site's history lacks a position that it once gave out. Timelines show that even for a compacted
    /// revision. The caller must first have applied all that is committed.
    /// </summary>
    public bool IsLostIn(IRowReader rows) =>
        rows.Timelines.Judge(OnTimeline) is PositionVerdict.Lost or PositionVerdict.Ahead
        || Differ(this, Of(rows, Revision));
}
