using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftCluster.Node.Platform.Security;

/// <summary>What an operator must know of a node's certificate and the CAs above it.</summary>
/// <param name="NotAfter">The earliest end in the chain, in UTC. From then on other nodes reject the node.</param>
/// <param name="FirstToExpire">The subject of the certificate with that end.</param>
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
    /// <param name="authorities">The trusted CAs.</param>
    public static CertificateChain Of(List<X509Certificate2> chain, X509Certificate2Collection authorities)
    {
        var first = chain.MinBy(certificate => certificate.NotAfter.ToUniversalTime())!;
        string[] trusted = [.. authorities.Select(FingerprintOf)];
        var top = FingerprintOf(chain[^1]);
        return new(first.NotAfter.ToUniversalTime(), first.Subject, trusted.Contains(top) ? top : null, trusted);
    }

    /// <summary>Two CAs may have one subject, and a renewed CA keeps its key. So the key identifies a CA.</summary>
    private static string FingerprintOf(X509Certificate2 authority) =>
        Convert.ToHexStringLower(SHA256.HashData(authority.PublicKey.ExportSubjectPublicKeyInfo()));
}
