using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>The client certificate for mutual TLS, reread from its files for each new connection.</summary>
/// <param name="certificate">The file of the certificate.</param>
/// <param name="key">The file of its key.</param>
internal sealed class ClientCertificate(string certificate, string key)
{
    private volatile X509Certificate2? _last;

    /// <summary>
    /// Returns the certificate, or the previous one while the files don't match, as during a rotation.
    /// </summary>
    /// <exception cref="IOException">No valid certificate has ever been read.</exception>
    internal X509Certificate2 Newest()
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

    private X509Certificate2 Read()
    {
        try
        {
            return PemFile.ForTls(X509Certificate2.CreateFromPem(TextFile.Read(certificate), TextFile.Read(key)));
        }
        catch (CryptographicException unfit)
        {
            throw new IOException(
                $"{certificate} and {key} are not a PEM certificate and its private key: {unfit.Message}",
                unfit
            );
        }
    }
}
