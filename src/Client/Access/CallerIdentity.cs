namespace RaftCluster.Client;

/// <summary>A caller, as a node sees it.</summary>
/// <param name="Name">The token's name, or <c>ISSUER:SUB</c> for a JWT. Empty if no token is required.</param>
/// <param name="Expires">When its token expires; null for never.</param>
/// <param name="Rights">What it may do. The items add up.</param>
/// <param name="Ignored">The values of a JWT's claims that gave no scope, each with the reason.</param>
public sealed record CallerIdentity(
    string Name,
    DateTimeOffset? Expires,
    IReadOnlyList<CallerRight> Rights,
    IReadOnlyList<string> Ignored
);

/// <summary>A role that a caller has.</summary>
/// <param name="Role">What it may do.</param>
/// <param name="On">The rows that the role is limited to; null for all.</param>
public sealed record CallerRight(TokenRole Role, IReadOnlyList<string>? On);
