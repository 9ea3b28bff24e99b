using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Security;

/// <summary>Pairs the node's private key with its certificate, or explains what is wrong with the key file.</summary>
internal static class NodeKey
{
    /// <summary>
    /// Finds the key's certificate at any position in a collection, removes it, and returns it with the key attached.
    /// </summary>
    /// <param name="certificates">The certificates of the certificate file. The intermediate ones remain in it.</param>
    /// <exception cref="InvalidDataException">
    /// The file has no usable key, or the key of another certificate.
    /// </exception>
    public static X509Certificate2 PairWithCertificate(
        TlsOptions files,
        X509Certificate2Collection certificates,
        byte[] content
    )
    {
        var key = PemFile.TextOf(content);
        foreach (var certificate in certificates)
        {
            try
            {
                var paired = X509Certificate2.CreateFromPem(certificate.ExportCertificatePem(), key);
                certificates.Remove(certificate);
                return paired;
            }
            catch (Exception mismatch) when (mismatch is CryptographicException or ArgumentException)
            {
                // The key is for another certificate, or invalid. If none matches, the error below says which.
            }
        }

        throw new InvalidDataException($"{files.Key} {DescribeError(files, certificates, key)}");
    }

    private static string DescribeError(TlsOptions files, X509Certificate2Collection certificates, string key)
    {
        if (string.IsNullOrWhiteSpace(key))
        {
            return "is empty: a private key is expected (PEM)";
        }

        if (key.Contains("ENCRYPTED", StringComparison.Ordinal))
        {
            return "holds a key that is encrypted, and the node can't prompt for its password: 'openssl pkey -in "
                + $"{files.Key} -out NEW-FILE' writes an unencrypted copy";
        }

        if (key.Contains("OPENSSH PRIVATE KEY", StringComparison.Ordinal))
        {
            return "holds a key for SSH: one in PEM is expected, starting with -----BEGIN PRIVATE KEY-----";
        }

        if (!key.Contains("PRIVATE KEY-----", StringComparison.Ordinal))
        {
            return "holds no private key: PEM is expected, starting with -----BEGIN PRIVATE KEY-----"
                + (
                    key.Contains("CERTIFICATE-----", StringComparison.Ordinal)
                        ? "; it has a certificate, which belongs in --tls-cert"
                        : ""
                );
        }

        if (IsKey(key))
        {
            return $"holds another certificate's key, and not that of "
                + $"{string.Join(", ", certificates.Select(one => one.Subject))} in {files.Certificate}";
        }

        return "holds a private key that is corrupt";
    }

    private static bool IsKey(string pem)
    {
        foreach (var createKey in (Func<AsymmetricAlgorithm>[])[ECDsa.Create, RSA.Create])
        {
            try
            {
                using var key = createKey();
                key.ImportFromPem(pem);
                return true;
            }
            catch (Exception other) when (other is CryptographicException or ArgumentException)
            {
                // The key is of another algorithm, or invalid.
            }
        }

        return false;
    }
}
