namespace RaftCluster.Node.Api;

/// <summary>What a request presents to identify its caller.</summary>
/// <param name="Authorization">The Authorization header; empty if there is none.</param>
/// <param name="Name">The name of the token that the client certificate maps to; null if there is none.</param>
/// <param name="CertificateError">Why the client certificate maps to no token; null without a certificate.</param>
internal readonly record struct Credentials(string Authorization, string? Name = null, string? CertificateError = null)
{
    /// <summary>
    /// Whether they were valid when the write began to arrive. A token that has just expired is still accepted then, or
    /// a write that takes longer than a JWT lasts could never succeed. All other checks apply.
    /// </summary>
    public bool WasAdmitted { get; init; }

    /// <summary>How long after their expiry they are accepted.</summary>
    public TimeSpan Grace => WasAdmitted ? TimeSpan.FromMinutes(5) : TimeSpan.Zero;
}
