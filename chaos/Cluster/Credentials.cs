using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftCluster.Chaos.Cluster;

/// <summary>
/// The CAs and the administrators' token of one run. The certificates are like those of a company's CA: an intermediate
/// CA signs them, and they name URLs, which never respond.
/// </summary>
internal sealed class Credentials : IDisposable
{
    /// <summary>Certificates must stay valid while a fault moves a clock by over a year.</summary>
    private const int ValidYears = 3;

    // It listens, and accepts nothing.
    private readonly TcpListener _silent = new(IPAddress.Loopback, 0);
    private readonly X509Certificate2 _intermediate;

    public Credentials()
    {
        _silent.Start();
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var signed = Sign(AuthorityRequest("CN=chaos intermediate", key), Authority);
        _intermediate = signed.CopyWithPrivateKey(key);
    }

    public X509Certificate2 Authority { get; } = CreateAuthority();

    public string Token { get; } = RandomNumberGenerator.GetHexString(32);

    /// <summary>Issues a node's certificate, writes its files, and returns the options that name them.</summary>
    public string[] Issue(string node, string folder)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={node}", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(node);
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = Sign(request, _intermediate);
        return
        [
            .. FileOption("tls-cert", $"{certificate.ExportCertificatePem()}\n{_intermediate.ExportCertificatePem()}"),
            .. FileOption("tls-key", key.ExportPkcs8PrivateKeyPem()),
            .. FileOption("tls-ca", Authority.ExportCertificatePem()),
            .. FileOption("admin-token-file", Token),
        ];

        string[] FileOption(string name, string content)
        {
            var path = Path.Combine(Directory.CreateDirectory(folder).FullName, name);
            File.WriteAllText(path, content);
            return [$"--{name}", path];
        }
    }

    public void Dispose()
    {
        _silent.Dispose();
        _intermediate.Dispose();
        Authority.Dispose();
    }

    private static X509Certificate2 CreateAuthority()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var now = DateTimeOffset.UtcNow;
        return AuthorityRequest("CN=chaos", key).CreateSelfSigned(now.AddYears(-ValidYears), now.AddYears(ValidYears));
    }

    private static CertificateRequest AuthorityRequest(string name, ECDsa key)
    {
        var request = new CertificateRequest(name, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        return request;
    }

    private X509Certificate2 Sign(CertificateRequest request, X509Certificate2 issuer)
    {
        string[] urls = [$"http://{_silent.LocalEndpoint}/"];
        request.CertificateExtensions.Add(new X509AuthorityInformationAccessExtension(urls, urls));
        request.CertificateExtensions.Add(CertificateRevocationListBuilder.BuildCrlDistributionPointExtension(urls));
        return request.Create(issuer, issuer.NotBefore, issuer.NotAfter, RandomNumberGenerator.GetBytes(8));
    }
}
