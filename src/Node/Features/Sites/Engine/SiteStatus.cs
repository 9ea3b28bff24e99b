namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The status of another site (a cluster that shares tables with this one) on the leader, for listings and metrics.
/// </summary>
/// <param name="Link">The replication from that site to this one.</param>
/// <param name="Backlog">What that site has yet to confirm of this one's changes.</param>
/// <param name="Tables">The tables that are shared with it.</param>
/// <param name="Rejected">Those of them that it has not accepted, so that they are not replicated.</param>
internal sealed record SiteStatus(
    SiteRow Row,
    LinkState Link,
    SiteBacklog Backlog,
    IReadOnlyList<string> Tables,
    IReadOnlyList<string> Rejected
);
