using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace RaftCluster.Chaos.Cluster;

/// <summary>The CA and the administrators' token of one run.</summary>
internal sealed class Credentials : IDisposable
{
    /// <summary>Certificates must stay valid while a fault moves a clock by over a year.</summary>
    private const int ValidYears = 3;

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
        using var certificate = request.Create(
            Authority,
            Authority.NotBefore,
            Authority.NotAfter,
            RandomNumberGenerator.GetBytes(8)
        );
        return
        [
            .. FileOption("tls-cert", certificate.ExportCertificatePem()),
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

    public void Dispose() => Authority.Dispose();

    private static X509Certificate2 CreateAuthority()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=chaos", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        var now = DateTimeOffset.UtcNow;
        return request.CreateSelfSigned(now.AddYears(-ValidYears), now.AddYears(ValidYears));
    }
}
