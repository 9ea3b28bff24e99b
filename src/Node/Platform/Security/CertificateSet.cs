using System.Collections.Immutable;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Security;

/// <summary>A node's certificate with its key, and the CAs that it trusts.</summary>
/// <param name="Context">
/// The certificate with its key and intermediate certificates, as TLS connections need them.
/// </param>
/// <param name="Name">
/// A DNS name that every node's certificate must have in addition to the node's own; null for none.
/// </param>
/// <param name="Unreadable">Descriptions of the certificates in the files that can't be parsed.</param>
internal sealed record CertificateSet(
    X509Certificate2 Certificate,
    SslStreamCertificateContext Context,
    X509Certificate2Collection Authorities,
    string? Name,
    ImmutableArray<string> Unreadable
)
{
    /// <summary>The chain from the node's certificate to its CA.</summary>
    public CertificateChain Chain { get; } = ChainOf(Certificate, Authorities, [.. Context.IntermediateCertificates]);

    /// <summary>Parses the contents of the files.</summary>
    /// <param name="contents">The bytes of the certificate file, the key file and the CA file, in order.</param>
    /// <exception cref="InvalidDataException">A file's content is invalid. The message names the file.</exception>
    public static CertificateSet Read(TlsOptions files, byte[][] contents)
    {
        var presented = PemFile.Read(contents[0]);
        var authorities = PemFile.Read(contents[2]);
        var chain = Certificates(files.Certificate, presented);
        var certificate = NodeKey.PairWithCertificate(files, chain, contents[1]);
        if (files.Name is { } name && !certificate.MatchesHostname(name, allowCommonName: false))
        {
            throw new InvalidDataException(
                $"{files.Certificate} does not name {name}, which --tls-name requires of every node's certificate"
            );
        }

        certificate = PemFile.ForTls(certificate);
        var trusted = Certificates(files.Authorities, authorities);
        return new CertificateSet(
            certificate,
            // An intermediate CA may be in either file. It is sent in both cases, so that no peer has to download it.
            SslStreamCertificateContext.Create(certificate, [.. chain, .. trusted], offline: true),
            trusted,
            files.Name,
            [
                .. presented.Unreadable.Select(which => $"{files.Certificate}: {which}"),
                .. authorities.Unreadable.Select(which => $"{files.Authorities}: {which}"),
            ]
        );
    }

    /// <summary>
    /// Checks that a peer's certificate is valid now, is signed by one of the nodes' CAs, and has the required name.
    /// </summary>
    /// <param name="presented">The certificate that the peer presented; null for none.</param>
    /// <param name="sent">The chain that the peer sent with it.</param>
    /// <returns>Why it is not trusted; null if it is.</returns>
    public string? Validate(X509Certificate? presented, X509Chain? sent)
    {
        if (presented is not X509Certificate2 certificate)
        {
            return "it presented no certificate";
        }

        if (StatusOf(certificate, sent?.ChainPolicy.ExtraStore) is { Length: > 0 } status)
        {
            return $"its certificate, {certificate.Subject}, is not trusted: "
                + string.Join("; ", status.Select(one => one.StatusInformation.Trim()))
                + AdviceFor(certificate, Authorities, [.. sent?.ChainPolicy.ExtraStore ?? []], "--tls-ca");
        }

        if (Name is null || certificate.MatchesHostname(Name, allowCommonName: false))
        {
            return null;
        }

        return $"its certificate, {certificate.Subject}, is not a node certificate: it does not name {Name}";
    }

    /// <summary>The errors of a certificate's chain to the nodes' CAs; empty if it is trusted.</summary>
    public X509ChainStatus[] StatusOf(X509Certificate2 certificate, X509Certificate2Collection? intermediates) =>
        StatusOf(certificate, Authorities, [.. intermediates ?? []]);

    /// <summary>The errors of a certificate's chain to the given CAs; empty if it is trusted.</summary>
    /// <param name="usage">The extended key usage that it must have, if it lists any; null for any usage.</param>
    public static X509ChainStatus[] StatusOf(
        X509Certificate2 certificate,
        X509Certificate2Collection authorities,
        X509Certificate2[] intermediates,
        Oid? usage = null
    )
    {
        using var chain = NewChain(authorities, intermediates);
        if (usage is not null)
        {
            _ = chain.ChainPolicy.ApplicationPolicy.Add(usage);
        }

        return chain.Build(certificate) ? [] : chain.ChainStatus;
    }

    /// <summary>Says which certificate to add to which file, to end an error; empty if none is missing.</summary>
    /// <param name="authoritiesOption">The option that names the file of <paramref name="authorities"/>.</param>
    public static string AdviceFor(
        X509Certificate2 certificate,
        X509Certificate2Collection authorities,
        X509Certificate2[] intermediates,
        string authoritiesOption
    )
    {
        using var chain = NewChain(authorities, intermediates);
        _ = chain.Build(certificate);
        return LocalTls.MissingIssuer(chain) is { } issuer
            ? $". The certificate of {issuer} is missing, and nodes download none. If that is an intermediate CA, "
                + $"append it to the certificate file of {certificate.Subject}. If it is a root CA that you trust, add "
                + $"it to the file of {authoritiesOption}"
            : "";
    }

    private static CertificateChain ChainOf(
        X509Certificate2 certificate,
        X509Certificate2Collection authorities,
        X509Certificate2[] intermediates
    )
    {
        using var chain = NewChain(authorities, intermediates);
        _ = chain.Build(certificate);
        return CertificateChain.Of([certificate, .. chain.ChainElements.Select(each => each.Certificate)], authorities);
    }

    private static X509Chain NewChain(X509Certificate2Collection authorities, X509Certificate2[] intermediates)
    {
        var chain = new X509Chain { ChainPolicy = LocalTls.Policy(authorities) };
        chain.ChainPolicy.ExtraStore.AddRange(intermediates);
        return chain;
    }

    /// <summary>The certificates that a file holds.</summary>
    /// <exception cref="InvalidDataException">It holds none that can be parsed.</exception>
    public static X509Certificate2Collection Certificates(string file, PemFile read) =>
        read switch
        {
            { Certificates.Count: > 0 } => read.Certificates,
            { Unreadable: [var first, ..] } => throw new InvalidDataException($"{file} is corrupt: {first}"),
            _ => throw new InvalidDataException(
                $"{file} holds no certificate: PEM is expected, starting with -----BEGIN CERTIFICATE-----"
            ),
        };
}
