using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.EndToEnd.Etcd;

namespace RaftCluster.Tests.EndToEnd.Proxies;

/// <summary>nginx or HAProxy in front of a cluster, with the manual's configuration.</summary>
internal sealed class Proxy : IDisposable
{
    private readonly Process _process;
    private readonly Task<string> _errors;

    /// <param name="name">The program's name, which is also the language of its block in the manual.</param>
    /// <param name="cluster">The three nodes.</param>
    public Proxy(string name, TestCluster cluster)
    {
        var folder = Directory.CreateDirectory(Path.Combine(cluster.Folder, name)).FullName;
        Url = new Uri($"https://{TestCluster.NewSettings(name, folder, []).Http.Authority}");
        Certificate = WriteCertificate($"{folder}/proxy.pem");
        var page = File.ReadAllText(Path.Combine(Repository.Root, "docs/operate/proxies.md"));
        var text = page.Split($"```{name}\n")[1].Split("```")[0];
        text = text.Replace("0.0.0.0:443", Url.Authority, StringComparison.Ordinal)
            .Replace("/etc/raftcluster", folder, StringComparison.Ordinal);
        foreach (var (at, node) in cluster.Authorities.Index())
        {
            text = text.Replace($"10.0.0.{at + 1}:8001", node, StringComparison.Ordinal);
        }

        var file = $"{folder}/proxy.conf";
        File.WriteAllText(file, name == "nginx" ? InMainFileOfNginx(text, folder) : text);
        _process = Tool.Start(
            $"/usr/sbin/{name}",
            name == "nginx" ? ["-e", "stderr", "-c", file] : ["-db", "-f", file]
        );
        _errors = _process.StandardError.ReadToEndAsync();
    }

    public Uri Url { get; }

    public X509Certificate2 Certificate { get; }

    /// <summary>A handler that trusts the proxy's certificate.</summary>
    public SocketsHttpHandler NewHandler() =>
        new()
        {
            UseProxy = false,
            SslOptions =
            {
                CertificateChainPolicy = new X509ChainPolicy
                {
                    TrustMode = X509ChainTrustMode.CustomRootTrust,
                    CustomTrustStore = { Certificate },
                    RevocationMode = X509RevocationMode.NoCheck,
                },
            },
        };

    public Task ReadyAsync(HttpClient http) =>
        Eventually.HoldsAsync(
            "the proxy listens",
            async () =>
            {
                Assert.False(_process.HasExited, _process.HasExited ? await _errors : null);
                try
                {
                    using var response = await http.GetAsync(new Uri(Url, "/readyz"));
                    return response.IsSuccessStatusCode;
                }
                catch (HttpRequestException)
                {
                    return false;
                }
            }
        );

    public void Dispose()
    {
        _process.Kill(entireProcessTree: true);
        _process.Dispose();
        Certificate.Dispose();
    }

    private static string InMainFileOfNginx(string text, string folder)
    {
        string[] modules = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        var folders = string.Concat(modules.Select(module => $"{module}_temp_path {folder}/{module};"));
        return $"daemon off; master_process off; pid {folder}/pid; "
            + $"events {{}} http {{ access_log off; {folders}\n{text}}}";
    }

    private static X509Certificate2 WriteCertificate(string path)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=proxy", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        var now = TimeProvider.System.GetUtcNow();
        var certificate = request.CreateSelfSigned(now.AddDays(-1), now.AddDays(1));
        File.WriteAllText(path, $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}\n");
        return certificate;
    }
}
