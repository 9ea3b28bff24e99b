namespace RaftCluster.Node.Core.Consistency;

/// <summary>A place in a site's log: what a session has seen of it, or how far a link has come.</summary>
/// <param name="Lineage">The site's first id, which a restore keeps.</param>
/// <param name="Id">Its id. Revisions are comparable only under one.</param>
/// <param name="Revision">A revision of that site.</param>
/// <param name="Time">
/// A time of its log, in microseconds since 1970. A session's is no earlier than its revision, and a link's no later.
/// </param>
public readonly record struct SitePosition(ulong Lineage, ulong Id, long Revision, long Time)
{
    /// <summary>
    /// Whether a link at this position has all that a session has seen. A link that has passed a later time also has
    /// all that is left of it, if the site was restored or rolled back meanwhile.
    /// </summary>
    public bool Covers(in SitePosition seen) =>
        Lineage == seen.Lineage && ((Id == seen.Id && Revision >= seen.Revision) || Time > seen.Time);
}
