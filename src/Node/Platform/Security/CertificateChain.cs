using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftCluster.Node.Platform.Security;

/// <summary>
/// A summary of the chain from a node's certificate to its CA, for the status, the metrics and the warning of an
/// expiry.
/// </summary>
/// <param name="NotAfter">
/// When the first certificate of the chain expires, in UTC. From then on other nodes reject this node.
/// </param>
/// <param name="FirstToExpire">The subject of that certificate.</param>
/// <param name="Authority">The fingerprint of the trusted CA that it leads to; null if it leads to none.</param>
/// <param name="TrustedAuthorities">The fingerprints of all trusted CAs.</param>
internal sealed record CertificateChain(
    DateTime NotAfter,
    string FirstToExpire,
    string? Authority,
    string[] TrustedAuthorities
)
{
    /// <summary>Describes a chain.</summary>
    /// <param name="chain">The node's certificate, and the CAs above it as far as they are known.</param>
    public static CertificateChain Of(List<X509Certificate2> chain, X509Certificate2Collection authorities)
    {
        var first = chain.MinBy(certificate => certificate.NotAfter.ToUniversalTime())!;
        string[] trusted = [.. authorities.Select(FingerprintOf)];
        var top = FingerprintOf(chain[^1]);
        return new(first.NotAfter.ToUniversalTime(), first.Subject, trusted.Contains(top) ? top : null, trusted);
    }

    /// <summary>
    /// The SHA-256 of a CA's public key. The key identifies a CA best: two CAs may have the same subject, and a renewed
    /// CA has a new certificate but the same key.
    /// </summary>
    private static string FingerprintOf(X509Certificate2 authority) =>
        Convert.ToHexStringLower(SHA256.HashData(authority.PublicKey.ExportSubjectPublicKeyInfo()));
}
