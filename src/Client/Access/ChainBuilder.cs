using System.Security.Cryptography.X509Certificates;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>Builds chains from local certificates, and downloads issuers only if those are too few.</summary>
/// <param name="advice">Says where a missing certificate belongs.</param>
internal sealed class ChainBuilder(string advice)
{
    private volatile string? _awaited;

    /// <summary>
    /// Describes the download in progress; null for none. It can outlast a connection's timeout, whose error would
    /// otherwise blame the node.
    /// </summary>
    internal string? Awaited => _awaited;

    internal bool Build(X509Chain chain, X509Certificate2 certificate)
    {
        // Windows also downloads the roots of its trust store when they are first needed.
        var curable =
            X509ChainStatusFlags.PartialChain
            | (chain.ChainPolicy.TrustMode == X509ChainTrustMode.System ? X509ChainStatusFlags.UntrustedRoot : 0);
        var isValid = chain.Build(certificate);
        if (!Array.Exists(chain.ChainStatus, one => (one.Status & curable) != 0))
        {
            return isValid;
        }

        _awaited =
            $"The certificate of {LocalTls.MissingIssuer(chain)} is missing, and its download does not respond. {advice}";
        try
        {
            chain.ChainPolicy.DisableCertificateDownloads = false;
            return chain.Build(certificate);
        }
        finally
        {
            _awaited = null;
        }
    }
}
