using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The options with which this site requests the next page of changes from another site. They are sent as parameters of
/// the header <c>Accept</c>.
/// </summary>
/// <param name="Deltas">Whether a large row may be sent as the difference from an earlier state of it.</param>
/// <param name="Echo">
/// Whether to include the changes that came from the requesting site itself, in case it has lost them in a rollback.
/// </param>
/// <param name="Claim">
/// The requesting site's newest position. By that, <see cref="SiteClaims"/> at the other site checks that the requester
/// is the real site, and no cluster on a copy of its disks.
/// </param>
internal readonly record struct PageOptions(bool Deltas, bool Echo, TimelinePosition Claim);
