using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Security;

/// <summary>The result of validating a client's certificate.</summary>
/// <param name="Name">Its common name if it is trusted; otherwise null.</param>
/// <param name="Error">Why it is not trusted; null if it is.</param>
internal sealed record ClientIdentity(string? Name, string? Error);

/// <summary>
/// Authenticates clients by their certificates, against the CAs of <c>--tls-client-ca</c>. A client's identity is the
/// common name of its certificate.
/// </summary>
internal sealed class ClientAuthorities
{
    // The object identifiers of X.509's common name, and of the key usage for TLS clients.
    private const string CommonName = "2.5.4.3";

    private static readonly Oid _clientAuthentication = new("1.3.6.1.5.5.7.3.2");

    private readonly WatchedFiles<X509Certificate2Collection> _files;
    private readonly ConditionalWeakTable<X509Certificate2, CachedIdentity> _cache = [];

    /// <summary>Reads the file, and reads it again when it changes.</summary>
    /// <param name="isRequired">Whether a client without such a certificate is rejected at the handshake.</param>
    /// <exception cref="InvalidDataException">The file's content is invalid.</exception>
    /// <exception cref="IOException">It can't be read.</exception>
    /// <exception cref="UnauthorizedAccessException">It may not be read.</exception>
    public ClientAuthorities(string file, bool isRequired, TimeProvider time, ILogger log)
    {
        IsRequired = isRequired;
        _files = new WatchedFiles<X509Certificate2Collection>(
            [file],
            contents => CertificateSet.Certificates(file, PemFile.Read(contents[0])),
            time,
            log
        );
    }

    /// <summary>Whether a client without such a certificate is rejected at the handshake.</summary>
    public bool IsRequired { get; }

    /// <summary>
    /// Identifies the client that presented a certificate. When the CAs are replaced, the result changes for open
    /// connections too.
    /// </summary>
    /// <param name="sent">The chain that was sent at the handshake; null in later calls.</param>
    public ClientIdentity Identify(X509Certificate2 presented, X509Chain? sent = null)
    {
        var authorities = _files.Current;
        // A cached result is valid until the file is read again, which creates a new collection of CAs.
        if (_cache.TryGetValue(presented, out var cached) && ReferenceEquals(cached.Authorities, authorities))
        {
            return cached.Identity;
        }

        // Copy the intermediate certificates, because the handshake's own do not outlive it.
        var intermediates =
            cached?.Intermediates
            ??
            [
                .. (sent?.ChainPolicy.ExtraStore ?? []).Select(one =>
                    X509CertificateLoader.LoadCertificate(one.RawData)
                ),
            ];
        var chainErrors = CertificateSet.StatusOf(presented, authorities, intermediates, _clientAuthentication);
        ClientIdentity identity;
        if (chainErrors.Length > 0)
        {
            identity = new ClientIdentity(
                Name: null,
                $"the certificate of {presented.Subject} is not trusted: "
                    + $"{string.Join("; ", chainErrors.Select(one => one.StatusInformation.Trim()))}"
                    + CertificateSet.AdviceFor(presented, authorities, intermediates, "--tls-client-ca")
            );
        }
        else
        {
            identity = NameOf(presented) is { } name
                ? new ClientIdentity(name, Error: null)
                : new ClientIdentity(Name: null, $"the certificate of {presented.Subject} has no common name");
        }

        _cache.AddOrUpdate(presented, new CachedIdentity(authorities, intermediates, identity));
        return identity;
    }

    private static string? NameOf(X509Certificate2 certificate) =>
        certificate
            .SubjectName.EnumerateRelativeDistinguishedNames()
            .Where(static part => !part.HasMultipleElements && part.GetSingleElementType().Value == CommonName)
            .Select(static part => part.GetSingleElementValue())
            .FirstOrDefault(static name => !string.IsNullOrEmpty(name));

    private sealed record CachedIdentity(
        X509Certificate2Collection Authorities,
        X509Certificate2[] Intermediates,
        ClientIdentity Identity
    );
}
