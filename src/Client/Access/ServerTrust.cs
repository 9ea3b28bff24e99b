using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// Validates a node's TLS certificate: it must chain to a trusted CA, and name the host as a subject alternative name
/// (RFC 2818). The common name is ignored.
/// </summary>
/// <param name="authorities">Returns the current CAs; null uses the machine's trust store.</param>
internal sealed class ServerTrust(Func<X509Certificate2Collection>? authorities)
{
    private const string Advice =
        "If that is an intermediate CA, append it to the node's --tls-cert. If it is a root CA that you trust, add it "
        + "to the client's CA file";

    private static readonly Oid _serverAuthentication = new("1.3.6.1.5.5.7.3.1");

    /// <summary>Builds the chains of servers.</summary>
    internal ChainBuilder Chains { get; } = new(Advice);

    /// <summary>Creates the options of a connection that this class validates.</summary>
    internal SslClientAuthenticationOptions Options(SslStreamCertificateContext? own = null) =>
        LocalTls.ClientOptions(Check, own);

    /// <summary>Validates the certificate that a server presents.</summary>
    /// <exception cref="AuthenticationException">The certificate is not trusted. The message says why.</exception>
    internal bool Check(object sender, X509Certificate? presented, X509Chain? chain, SslPolicyErrors errors) =>
        ValidationError((sender as SslStream)?.TargetHostName ?? "", presented, chain, errors) is { } error
            ? throw error
            : true;

    /// <summary>Returns why a certificate is not trusted; null if it is.</summary>
    internal AuthenticationException? ValidationError(
        string name,
        X509Certificate? presented,
        X509Chain? chain,
        SslPolicyErrors errors
    )
    {
        if (presented is not X509Certificate2 certificate)
        {
            return new AuthenticationException("The server presented no certificate");
        }

        var error =
            ChainError(certificate, chain, errors)
            ?? (
                LocalTls.Names(certificate, name)
                    ? null
                    : new Defect(CertificateFault.WrongName, $"does not name {name}")
            );
        return error is null
            ? null
            : CertificateFaults.Create(error.Fault, $"The server's certificate, {certificate.Subject}, {error.Text}");
    }

    /// <summary>Returns why a certificate does not chain to a trusted CA; null if it does.</summary>
    private Defect? ChainError(X509Certificate2 certificate, X509Chain? sent, SslPolicyErrors errors)
    {
        if (authorities is null && !errors.HasFlag(SslPolicyErrors.RemoteCertificateChainErrors))
        {
            // The TLS handshake has already checked the chain against the machine's trust store.
            return null;
        }

        using var chain = new X509Chain { ChainPolicy = LocalTls.Policy(authorities?.Invoke()) };
        // These are the intermediate certificates that the server sent.
        chain.ChainPolicy.ExtraStore.AddRange(sent?.ChainPolicy.ExtraStore ?? []);
        _ = chain.ChainPolicy.ApplicationPolicy.Add(_serverAuthentication);
        return Chains.Build(chain, certificate) ? null : Status(chain);
    }

    private static Defect Status(X509Chain? chain)
    {
        var errors = (chain?.ChainStatus ?? []).Select(status => status.Status).Distinct().ToList();
        if (errors is not [X509ChainStatusFlags.NotTimeValid])
        {
            return new(
                CertificateFault.Untrusted,
                $"is signed by no authority that this client trusts: {string.Join(", ", errors)}"
                    + (
                        chain is not null && LocalTls.MissingIssuer(chain) is { } issuer
                            ? $". The certificate of {issuer} is missing. {Advice}"
                            : ""
                    )
            );
        }

        var certificates = chain!.ChainElements.Select(element => element.Certificate).ToList();

        // A certificate often expires together with its CA. Name the CA then, because renewing the certificate alone
        // would not help. Index 0 is the server's certificate, and the CAs follow.
        var expired = certificates.FindLastIndex(each => each.NotAfter < DateTime.Now);
        if (expired < 0)
        {
            var start = certificates.Max(each => each.NotBefore).ToUniversalTime();
            return new(CertificateFault.NotYetValid, $"is not valid before {start:u}");
        }

        var text = $"has expired at {certificates[expired].NotAfter.ToUniversalTime():u}";
        return expired == 0
            ? new(CertificateFault.Expired, text)
            : new(CertificateFault.AuthorityExpired, $"is of a CA, {certificates[expired].Subject}, that {text}");
    }

    /// <param name="Fault">What is wrong with a certificate.</param>
    /// <param name="Text">The same, as the end of a sentence about it.</param>
    private sealed record Defect(CertificateFault Fault, string Text);
}

/// <summary>The CAs in a file, which is read again for each new connection.</summary>
internal sealed class AuthoritiesFile(string path)
{
    private volatile X509Certificate2Collection? _last;

    /// <summary>Returns the CAs, or the previous ones while the file can't be read, as during a rotation.</summary>
    /// <exception cref="IOException">No certificate has ever been read from the file.</exception>
    internal X509Certificate2Collection Newest()
    {
        try
        {
            return _last = Read(path);
        }
        catch (Exception failed) when (_last is not null && failed is IOException or UnauthorizedAccessException)
        {
            return _last!;
        }
    }

    private static X509Certificate2Collection Read(string path) =>
        PemFile.Read(TextFile.ReadBytes(path)).Certificates is { Count: > 0 } read
            ? read
            : throw new IOException(
                $"{path} contains no certificate: expected PEM, starting with -----BEGIN CERTIFICATE-----."
            );
}
