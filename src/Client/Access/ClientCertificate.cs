using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>The client certificate for mutual TLS, reread from its files for each new connection.</summary>
/// <param name="certificate">The file of the certificate.</param>
/// <param name="key">The file of its key.</param>
internal sealed class ClientCertificate(string certificate, string key)
{
    private volatile Loaded? _last;

    /// <summary>Builds the chains to send.</summary>
    internal ChainBuilder Chains { get; } = new($"Append it to {certificate}");

    /// <summary>
    /// Returns the certificate, or the previous one while the files don't match, as during a rotation.
    /// </summary>
    /// <exception cref="IOException">No valid certificate has ever been read.</exception>
    internal X509Certificate2 Newest() => Load().Certificate;

    /// <summary>Returns the <see cref="Newest"/> certificate with the intermediate ones to send.</summary>
    /// <param name="authorities">The client's CAs, which may complete the chain; null for none.</param>
    internal SslStreamCertificateContext WithChain(X509Certificate2Collection? authorities)
    {
        var (own, issuers) = Load();
        using var chain = new X509Chain { ChainPolicy = LocalTls.Policy() };
        chain.ChainPolicy.ExtraStore.AddRange(issuers);
        chain.ChainPolicy.ExtraStore.AddRange(authorities ?? []);

        if (issuers.Count > 1)
        {
            // A file with CAs usually lacks only the root, which is never sent.
            chain.ChainPolicy.UrlRetrievalTimeout = TimeSpan.FromMilliseconds(500);
        }

        // Only the server judges the chain.
        _ = Chains.Build(chain, own);
        return SslStreamCertificateContext.Create(
            own,
            [.. chain.ChainElements.Select(static element => element.Certificate)],
            offline: true
        );
    }

    private Loaded Load()
    {
        try
        {
            return _last = Read();
        }
        catch (Exception failed) when (_last is not null && failed is IOException or UnauthorizedAccessException)
        {
            return _last!;
        }
    }

    private Loaded Read()
    {
        try
        {
            var text = TextFile.Read(certificate);
            return new(
                PemFile.ForTls(X509Certificate2.CreateFromPem(text, TextFile.Read(key))),
                PemFile.Read(Encoding.UTF8.GetBytes(text)).Certificates
            );
        }
        catch (CryptographicException unfit)
        {
            throw new IOException(
                $"{certificate} and {key} are not a PEM certificate and its private key: {unfit.Message}",
                unfit
            );
        }
    }

    private sealed record Loaded(X509Certificate2 Certificate, X509Certificate2Collection InFile);
}
