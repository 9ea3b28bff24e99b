using System.Collections.Immutable;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Shared;

namespace RaftCluster.Node.Security;

/// <summary>A node's certificate with its key, and the CAs that it trusts.</summary>
/// <param name="Own">The certificate.</param>
/// <param name="Context">It, its key and those between it and its CA, as connections need them.</param>
/// <param name="Authorities">The CAs.</param>
/// <param name="Name">What every node's certificate must name beside the node; null for nothing.</param>
/// <param name="Unreadable">The certificates of the files that can't be read.</param>
internal sealed record CertificateSet(
    X509Certificate2 Own,
    SslStreamCertificateContext Context,
    X509Certificate2Collection Authorities,
    string? Name,
    ImmutableArray<string> Unreadable)
{
    /// <summary>Makes it of what is in the files.</summary>
    /// <param name="files">Their names.</param>
    /// <param name="contents">Certificate, key and CAs.</param>
    /// <exception cref="InvalidDataException">A file holds something else; it is named.</exception>
    public static CertificateSet Read(TlsOptions files, byte[][] contents)
    {
        var (shown, authorities) = (PemFile.Read(contents[0]), PemFile.Read(contents[2]));
        var chain = Certificates(files.Certificate, shown);
        var own = NodeKey.Join(files, chain, contents[1]);
        if (files.Name is { } name && !own.MatchesHostname(name, allowCommonName: false))
        {
            throw new InvalidDataException($"{files.Certificate} does not name {name}, as --tls-name says that every node's certificate does");
        }

        if (OperatingSystem.IsWindows())
        {
            // Windows takes no key for a connection that lives in this process's memory alone.
            own = X509CertificateLoader.LoadPkcs12(own.Export(X509ContentType.Pkcs12), null);
        }

        return new CertificateSet(
            own,
            SslStreamCertificateContext.Create(own, chain, offline: true),
            Certificates(files.Authorities, authorities),
            files.Name,
            [
                .. shown.Unreadable.Select(which => $"{files.Certificate}: {which}"),
                .. authorities.Unreadable.Select(which => $"{files.Authorities}: {which}"),
            ]);
    }

    /// <summary>Why a certificate is not of a node's CA, or does not hold now.</summary>
    /// <param name="shown">The certificate that another end shows; null for none.</param>
    /// <param name="sent">With those that it sent along.</param>
    /// <returns>Null when it is, and does.</returns>
    public string? Distrust(X509Certificate? shown, X509Chain? sent) =>
        shown is not X509Certificate2 certificate ? "it shows no certificate"
        : StatusOf(certificate, sent?.ChainPolicy.ExtraStore) is { Length: > 0 } status
            ? $"its certificate, {certificate.Subject}, is not to be trusted: " + string.Join("; ", status.Select(one => one.StatusInformation.Trim()))
        : Name is null || certificate.MatchesHostname(Name, allowCommonName: false) ? null
        : $"its certificate, {certificate.Subject}, is no node's: it does not name {Name}";

    /// <summary>What is wrong with a certificate by these CAs; nothing when it is to be trusted.</summary>
    /// <param name="certificate">The certificate.</param>
    /// <param name="between">Those between it and its CA.</param>
    public X509ChainStatus[] StatusOf(X509Certificate2 certificate, X509Certificate2Collection? between) =>
        StatusOf(certificate, Authorities, [.. between ?? []]);

    /// <summary>What is wrong with a certificate by some CAs; nothing when it is to be trusted.</summary>
    /// <param name="certificate">The certificate.</param>
    /// <param name="authorities">The CAs.</param>
    /// <param name="between">Those between it and its CA.</param>
    /// <param name="use">What it must be good for, unless it says nothing of that; null for anything.</param>
    public static X509ChainStatus[] StatusOf(
        X509Certificate2 certificate, X509Certificate2Collection authorities, X509Certificate2[] between, Oid? use = null)
    {
        using var chain = new X509Chain();
        chain.ChainPolicy.TrustMode = X509ChainTrustMode.CustomRootTrust;
        chain.ChainPolicy.CustomTrustStore.AddRange(authorities);
        chain.ChainPolicy.ExtraStore.AddRange(between);
        if (use is not null)
        {
            _ = chain.ChainPolicy.ApplicationPolicy.Add(use);
        }

        // A key that was stolen is shut out by another CA: docs/operate/security.md.
        chain.ChainPolicy.RevocationMode = X509RevocationMode.NoCheck;
        chain.ChainPolicy.DisableCertificateDownloads = true;
        return chain.Build(certificate) ? [] : chain.ChainStatus;
    }

    /// <summary>The certificates that a file holds.</summary>
    /// <exception cref="InvalidDataException">It holds none, or a damaged one.</exception>
    public static X509Certificate2Collection Certificates(string file, PemFile read) => read switch
    {
        { Certificates.Count: > 0 } => read.Certificates,
        { Unreadable: [var first, ..] } => throw new InvalidDataException($"{file} is damaged: {first}"),
        _ => throw new InvalidDataException($"{file} holds no certificate: PEM is expected, from -----BEGIN CERTIFICATE----- on"),
    };
}
