using System.Collections.Immutable;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Api;

/// <summary>The part of a request's session token that other sites have issued.</summary>
/// <param name="Positions">What the session has seen at each.</param>
/// <param name="Text">Their tokens, which the response repeats after this site's own.</param>
/// <param name="HasJustArrived">Whether the session's last response came from another site.</param>
internal sealed record OtherSites(ImmutableArray<SitePosition> Positions, string Text, bool HasJustArrived);
