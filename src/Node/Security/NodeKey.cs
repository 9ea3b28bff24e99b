using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Shared;

namespace RaftCluster.Node.Security;

/// <summary>Finds the certificate of a file that a key belongs to, or tells what the file of the key holds instead of one.</summary>
internal static class NodeKey
{
    /// <summary>Takes the key's own certificate out of a file's, wherever it stands there.</summary>
    /// <param name="files">Their names.</param>
    /// <param name="certificates">What is in the file of the certificate; those between it and its CA stay.</param>
    /// <param name="content">What is in the file of the key.</param>
    /// <exception cref="InvalidDataException">That is no key, or another certificate's.</exception>
    public static X509Certificate2 Join(TlsOptions files, X509Certificate2Collection certificates, byte[] content)
    {
        var key = PemFile.TextOf(content);
        foreach (var certificate in certificates)
        {
            try
            {
                var own = X509Certificate2.CreateFromPem(certificate.ExportCertificatePem(), key);
                certificates.Remove(certificate);
                return own;
            }
            catch (Exception wrong) when (wrong is CryptographicException or ArgumentException)
            {
                // Another one's, or no key at all: what the file holds tells.
            }
        }

        throw new InvalidDataException($"{files.Key} {Fault(files, certificates, key)}");
    }

    private static string Fault(TlsOptions files, X509Certificate2Collection certificates, string key) =>
        string.IsNullOrWhiteSpace(key) ? "is empty: a private key is expected (PEM)"
        : key.Contains("ENCRYPTED", StringComparison.Ordinal)
            ? $"holds a key that is encrypted, and the node can't prompt for its password: 'openssl pkey -in {files.Key} -out NEW-FILE' writes it without"
        : key.Contains("OPENSSH PRIVATE KEY", StringComparison.Ordinal) ? "holds a key for SSH: one in PEM is expected, from -----BEGIN PRIVATE KEY----- on"
        : !key.Contains("PRIVATE KEY-----", StringComparison.Ordinal)
            ? "holds no private key: PEM is expected, from -----BEGIN PRIVATE KEY----- on"
                + (key.Contains("CERTIFICATE-----", StringComparison.Ordinal) ? "; it has a certificate, which --tls-cert takes" : "")
        : IsKey(key) ? $"holds another certificate's key, and not that of {string.Join(", ", certificates.Select(one => one.Subject))} in {files.Certificate}"
        : "holds a private key that is damaged";

    private static bool IsKey(string pem)
    {
        foreach (var make in (Func<AsymmetricAlgorithm>[])[ECDsa.Create, RSA.Create])
        {
            try
            {
                using var key = make();
                key.ImportFromPem(pem);
                return true;
            }
            catch (Exception other) when (other is CryptographicException or ArgumentException)
            {
                // Of another kind, or none.
            }
        }

        return false;
    }
}
