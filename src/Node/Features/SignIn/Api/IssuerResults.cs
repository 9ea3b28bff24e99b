using RaftCluster.Node.Api;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>An issuer: an identity provider whose JWTs the cluster accepts.</summary>
internal sealed record IssuerFound(long Revision, Issuer Issuer) : Result;

/// <summary>An issuer was defined. Its version is 1 if its name is new.</summary>
internal sealed record IssuerDefined(long Version, Issuer Issuer) : Result;

internal sealed record IssuersListed(long Revision, IReadOnlyList<Issuer> Items) : Result;
