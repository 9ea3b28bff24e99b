using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Autopilot;

/// <summary>Starts nodes as an autoscaler does: each with an empty disk, a certificate and the token.</summary>
internal sealed class Fleet(NodeProgram program, string folder) : IAsyncDisposable
{
    private readonly Dictionary<NodeProcess, MemberAddress> _started = [];

    public X509Certificate2 Authority { get; } = CreateAuthority();

    public string Token { get; } = RandomNumberGenerator.GetHexString(32);

    public static MemberAddress NewAddress(string name)
    {
        var free = MemberAddress.Make(1)[0];
        return new(name, new Uri($"https://{free.Url.Authority}"), free.Peer);
    }

    public MemberAddress AddressOf(NodeProcess node) => _started[node];

    public NodeProcess Start(MemberAddress at, params string[] membership)
    {
        var machine = Directory.CreateDirectory(Path.Combine(folder, $"machine{_started.Count + 1}-{at.Id}")).FullName;
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={at.Id}", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(at.Id);
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        using var certificate = request.Create(
            Authority,
            Authority.NotBefore,
            Authority.NotAfter,
            RandomNumberGenerator.GetBytes(8)
        );
        string[] arguments =
        [
            .. $"--node {at.Id} --http {at.Url} --peer {at.Peer} --replace-dead-voters 3s --exit-with-parent".Split(
                ' '
            ),
            .. FileOption("tls-cert", certificate.ExportCertificatePem()),
            .. FileOption("tls-key", key.ExportPkcs8PrivateKeyPem()),
            .. FileOption("tls-ca", Authority.ExportCertificatePem()),
            .. FileOption("admin-token-file", Token),
            "--data",
            Path.Combine(machine, "data"),
            .. membership,
        ];
        var node = new NodeProcess(
            program,
            at.Id,
            at.Url,
            arguments,
            new Dictionary<string, string>(),
            $"{machine}.out"
        );
        _started[node] = at;
        node.Start();
        return node;

        string[] FileOption(string name, string content)
        {
            File.WriteAllText(Path.Combine(machine, name), content);
            return [$"--{name}", Path.Combine(machine, name)];
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _started.Keys)
        {
            await node.DisposeAsync();
        }

        Authority.Dispose();
    }

    private static X509Certificate2 CreateAuthority()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=chaos", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        return request.CreateSelfSigned(DateTimeOffset.UtcNow.AddDays(-1), DateTimeOffset.UtcNow.AddYears(1));
    }
}
