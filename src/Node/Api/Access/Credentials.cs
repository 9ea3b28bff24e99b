namespace RaftCluster.Node.Api;

/// <summary>What a request presents to identify its caller.</summary>
/// <param name="Authorization">The Authorization header; empty if there is none.</param>
/// <param name="Name">The name of the token that the client certificate maps to; null if there is none.</param>
/// <param name="CertificateError">Why the client certificate maps to no token; null without a certificate.</param>
internal readonly record struct Credentials(string Authorization, string? Name = null, string? CertificateError = null);
