using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>What a link requests of a page of the log, in the parameters of <c>Accept</c>.</summary>
/// <param name="Deltas">Whether the page may have deltas in place of whole rows.</param>
/// <param name="Echo">Whether the page must also have the records that came from the requesting site.</param>
/// <param name="Claim">The requesting site's newest position, for <see cref="SiteClaims"/>.</param>
internal readonly record struct PageOptions(bool Deltas, bool Echo, TimelinePosition Claim);
