using System.Collections.Immutable;

namespace RaftCluster.Node.Api;

/// <summary>What a caller is told about how an issuer's rules applied to its JWT.</summary>
/// <param name="Ignored">The values of claims that gave no scope, each with the reason.</param>
/// <param name="WhyNoRights">Why it may do nothing; null if it has rights.</param>
internal sealed record RuleNotes(ImmutableArray<string> Ignored, string? WhyNoRights);
