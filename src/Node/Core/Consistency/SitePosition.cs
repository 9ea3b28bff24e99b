using System.Text.Json.Serialization;

namespace RaftCluster.Node.Core.Consistency;

/// <summary>
/// A position in the log of a site, one of the clusters that share tables. It says either what a client's session has
/// seen at that site, or how far a link has replicated that site's changes. When a session moves to another site, its
/// requests wait there until a link's position covers the session's.
/// </summary>
/// <param name="FirstId">Identifies the site, because a restore keeps it.</param>
/// <param name="Id">
/// The site's current id, which a restore changes. Revisions are comparable only under the same id.
/// </param>
/// <param name="Time">
/// A time in that site's log, in microseconds since 1970. For a session it is at or after the time of its revision, and
/// for a link at or before it. So comparing the two never overstates the link's progress.
/// </param>
public readonly record struct SitePosition(
    [property: JsonPropertyName("lineage")] ulong FirstId,
    ulong Id,
    long Revision,
    long Time
)
{
    /// <summary>
    /// Whether a link at this position has every write that a session has seen. Usually the revisions decide. But if
    /// the site was restored or rolled back, the link may never reach the session's revision. Once it has passed a
    /// later time, it has all of the session's writes that still exist.
    /// </summary>
    public bool Covers(in SitePosition seen) =>
        FirstId == seen.FirstId && ((Id == seen.Id && Revision >= seen.Revision) || Time > seen.Time);
}
