using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Shared;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>Validates the TLS certificates of other sites.</summary>
/// <param name="siteAuthorities">
/// The file of their CAs, which are then the only trusted ones; null to trust the system's CAs and the cluster's own.
/// </param>
/// <param name="clusterAuthorities">The file of this cluster's CAs; null for none.</param>
internal sealed class SiteTrust(string? siteAuthorities, string? clusterAuthorities)
{
    // The object identifier of the extended key usage "TLS server authentication".
    private static readonly Oid _serverAuthentication = new("1.3.6.1.5.5.7.3.1");

    /// <summary>Validates a certificate. The files are read for each connection, so they may change.</summary>
    /// <exception cref="LinkException">It is not accepted. Returning false would hide the cause.</exception>
    public bool Accept(object connection, X509Certificate? certificate, X509Chain? sent, SslPolicyErrors errors) =>
        FindProblem(((SslStream)connection).TargetHostName, certificate as X509Certificate2, sent, errors)
            is { } problem
            ? throw new LinkException(LinkReason.Tls, problem)
            : certificate is not null;

    private string? FindProblem(string host, X509Certificate2? certificate, X509Chain? sent, SslPolicyErrors errors)
    {
        if (certificate is null)
        {
            return "it shows no certificate";
        }

        if (errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch))
        {
            return $"its certificate names {string.Join(", ", NodeCertificates.NamesOf(certificate))}, and not {host}";
        }

        // The system's CAs accept it, and no file restricts the trust. Otherwise the chain is checked against the
        // file's CAs.
        if (siteAuthorities is null && errors == SslPolicyErrors.None)
        {
            return null;
        }

        try
        {
            var authorities = (siteAuthorities ?? clusterAuthorities) is { } file
                ? CertificateSet.Certificates(file, PemFile.Read(TextFile.ReadBytes(file)))
                : [];
            var chainErrors = CertificateSet.StatusOf(
                certificate,
                authorities,
                [.. sent?.ChainPolicy.ExtraStore ?? []],
                _serverAuthentication
            );
            return chainErrors is [var first, ..]
                ? $"its certificate, issued by {certificate.Issuer}, is not trusted "
                    + $"({first.StatusInformation.Trim()}): --site-ca names the file with the CAs of other sites"
                : null;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return $"the CAs of other sites can't be read: {unread.Message}";
        }
    }
}
