using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Platform.Security;

/// <summary>
/// Issues certificates as a company's CA does: an intermediate CA signs them, and they name URLs for their issuer, OCSP
/// and a CRL. Those never respond, unless a test serves them. The root is in <c>ca.crt</c>.
/// </summary>
internal sealed class CompanyCa : IDisposable
{
    private readonly TcpListener _site = new(IPAddress.Loopback, 0);
    private readonly string _folder;
    private readonly X509Certificate2 _intermediate;

    public CompanyCa(string folder)
    {
        Needs.Ecdsa();
        _folder = Directory.CreateDirectory(folder).FullName;
        _site.Start();
        using var rootKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var now = DateTimeOffset.UtcNow;
        using var root = Request("root", rootKey, isCa: true).CreateSelfSigned(now.AddDays(-1), now.AddDays(30));
        using var signed = Sign(Request("intermediate", key, isCa: true), root);
        _intermediate = signed.CopyWithPrivateKey(key);
        File.WriteAllText(Root, root.ExportCertificatePem() + "\n");
    }

    public string Root => Path.Combine(_folder, "ca.crt");

    public string IntermediatePem => _intermediate.ExportCertificatePem() + "\n";

    /// <summary>Whether somebody has connected to the URLs, and was not served.</summary>
    public bool WasCalled => _site.Pending();

    /// <summary>Writes <c>NAME.crt</c> and <c>NAME.key</c>.</summary>
    public TlsOptions Issue(string name, bool withIntermediate = true, bool isNode = true)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = Request(name, key, isCa: false);
        if (isNode)
        {
            var names = new SubjectAlternativeNameBuilder();
            names.AddDnsName(name);
            names.AddIpAddress(IPAddress.Loopback);
            request.CertificateExtensions.Add(names.Build());
        }

        using var made = Sign(request, _intermediate);
        var files = new TlsOptions(Path.Combine(_folder, $"{name}.crt"), Path.Combine(_folder, $"{name}.key"), Root);
        File.WriteAllText(
            files.Certificate,
            $"{made.ExportCertificatePem()}\n{(withIntermediate ? IntermediatePem : "")}"
        );
        File.WriteAllText(files.Key, key.ExportPkcs8PrivateKeyPem());
        return files;
    }

    /// <summary>Responds to each request with the intermediate CA's certificate, until it is cancelled.</summary>
    public async Task ServeAsync(CancellationToken stop)
    {
        var head = $"HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {_intermediate.RawData.Length}\r\n\r\n";
        while (true)
        {
            using var caller = await _site.AcceptSocketAsync(stop);
            _ = await caller.ReceiveAsync(new byte[4096], stop);
            _ = await caller.SendAsync((byte[])[.. Encoding.ASCII.GetBytes(head), .. _intermediate.RawData], stop);
        }
    }

    public void Dispose()
    {
        _site.Dispose();
        _intermediate.Dispose();
    }

    private static CertificateRequest Request(string name, ECDsa key, bool isCa)
    {
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(isCa, false, 0, critical: true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, critical: false));
        return request;
    }

    private X509Certificate2 Sign(CertificateRequest request, X509Certificate2 issuer)
    {
        string[] urls = [$"http://{_site.LocalEndpoint}/"];
        var extensions = request.CertificateExtensions;
        extensions.Add(new X509AuthorityInformationAccessExtension(urls, urls));
        extensions.Add(CertificateRevocationListBuilder.BuildCrlDistributionPointExtension(urls));
        extensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(issuer, true, false));
        return request.Create(issuer, issuer.NotBefore, issuer.NotAfter, RandomNumberGenerator.GetBytes(8));
    }
}
