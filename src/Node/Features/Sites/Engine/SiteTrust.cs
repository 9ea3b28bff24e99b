using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Validates the TLS certificates of other sites.</summary>
/// <param name="siteAuthorities">
/// The file of their CAs, which are then the only trusted ones; null to trust the system's CAs and the cluster's own.
/// </param>
/// <param name="clusterAuthorities">The file of this cluster's CAs; null for none.</param>
internal sealed class SiteTrust(string? siteAuthorities, string? clusterAuthorities)
{
    // The object identifier of the extended key usage "TLS server authentication".
    private static readonly Oid _serverAuthentication = new("1.3.6.1.5.5.7.3.1");

    /// <summary>
    /// The <see cref="RemoteCertificateValidationCallback"/> of the connections to other sites. The CA files are read
    /// for each connection, so they may change while the node runs.
    /// </summary>
    /// <param name="connection">The connection's <see cref="SslStream"/>.</param>
    /// <param name="certificate">The certificate that the other site has shown.</param>
    /// <param name="sent">Its chain, whose <c>ExtraStore</c> has the intermediates that came with it.</param>
    /// <param name="errors">What .NET has found by checking the host name, and the chain to the system's CAs.</param>
    /// <returns>True. It rejects a certificate by throwing, because false would hide the cause.</returns>
    /// <exception cref="LinkException">The certificate is not accepted.</exception>
    public bool Accept(object connection, X509Certificate? certificate, X509Chain? sent, SslPolicyErrors errors)
    {
        var host = ((SslStream)connection).TargetHostName;
        if (FindProblem(host, certificate as X509Certificate2, sent, errors) is { } problem)
        {
            throw new LinkException(LinkReason.Tls, problem);
        }

        // This is always true, because a missing certificate has thrown above.
        return certificate is not null;
    }

    /// <summary>Why a file can't serve as <c>--site-ca</c> now; null if it can.</summary>
    public static string? ProblemOf(string file)
    {
        try
        {
            _ = Read(file);
            return null;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return $"the file of --site-ca can't be read, so TLS connections to other sites fail: {unread.Message}";
        }
    }

    private static X509Certificate2Collection Read(string file) =>
        CertificateSet.Certificates(file, PemFile.Read(TextFile.ReadBytes(file)));

    /// <summary>Why a certificate is not accepted, as a sentence about the other site; null if it is.</summary>
    private string? FindProblem(string host, X509Certificate2? certificate, X509Chain? sent, SslPolicyErrors errors)
    {
        if (certificate is null)
        {
            return "the remote site presented no certificate";
        }

        if (errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch) && !LocalTls.Names(certificate, host))
        {
            return $"the remote site's certificate names {string.Join(", ", NodeCertificates.NamesOf(certificate))}, "
                + $"and not {host}";
        }

        // The system's CAs count only if no file names those of the other sites.
        if (siteAuthorities is null && errors is SslPolicyErrors.None or SslPolicyErrors.RemoteCertificateNameMismatch)
        {
            return null;
        }

        // Check the chain against the sites' CAs, or else the cluster's. With neither file, the check against no CA
        // fails, and supplies the reason for the message.
        try
        {
            var authorities = (siteAuthorities ?? clusterAuthorities) is { } file ? Read(file) : [];
            var chainErrors = CertificateSet.StatusOf(
                certificate,
                authorities,
                [.. sent?.ChainPolicy.ExtraStore ?? []],
                _serverAuthentication
            );
            return chainErrors is [var first, ..]
                ? $"the remote site's certificate, issued by {certificate.Issuer}, is not trusted "
                    + $"({first.StatusInformation.Trim()}): --site-ca names the file with the CAs of other sites"
                    + CertificateSet.AdviceFor(
                        certificate,
                        authorities,
                        [.. sent?.ChainPolicy.ExtraStore ?? []],
                        "--site-ca"
                    )
                : null;
        }
        catch (Exception unread) when (unread is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            return $"the CAs of other sites can't be read: {unread.Message}";
        }
    }
}
