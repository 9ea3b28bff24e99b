using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Cli;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Cli;

public sealed class CertCommandTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly Prompt _prompt = new();

    private string Certificates => _folder.Sub("certs");

    public void Dispose() => _folder.Dispose();

    [Fact]
    public async Task Repeated_command_fails_unless_it_has_if_missing()
    {
        Needs.Ecdsa();
        foreach (
            var what in (string[][])
                [
                    ["ca"],
                    ["node", "n1"],
                    ["client", "web"],
                ]
        )
        {
            string[] command = ["cert", .. what, "--folder", Certificates];
            var file = Path.Combine(Certificates, $"{what[^1]}.key");
            Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync([.. command, "--if-missing"]));
            var key = File.ReadAllText(file);

            Assert.Equal(ExitCodes.Local, await _prompt.RunAsync(command));
            Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync([.. command, "--if-missing"]));
            Assert.Equal(key, File.ReadAllText(file));
        }
    }

    [Fact]
    public async Task Last_octet_with_a_leading_zero_stays_decimal()
    {
        Needs.Ecdsa();
        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("cert", "ca", "--folder", Certificates));

        var code = await _prompt.RunAsync("cert", "node", "n1", "64:ff9b::10.0.0.010", "--folder", Certificates);

        Assert.Equal(ExitCodes.Ok, code);
        using var made = X509CertificateLoader.LoadCertificateFromFile(Path.Combine(Certificates, "n1.crt"));
        Assert.True(made.MatchesHostname("64:ff9b::10.0.0.10"));
    }

    [Fact]
    public async Task Authority_without_a_key_identifier_signs()
    {
        Needs.Ecdsa();
        var now = _prompt.Time.GetUtcNow();
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=plain", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        using var authority = request.CreateSelfSigned(now.AddDays(-1), now.AddDays(1));
        Directory.CreateDirectory(Certificates);
        File.WriteAllText(Path.Combine(Certificates, "ca.crt"), authority.ExportCertificatePem());
        File.WriteAllText(Path.Combine(Certificates, "ca.key"), key.ExportPkcs8PrivateKeyPem());

        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync("cert", "node", "n1", "--folder", Certificates));

        using var made = X509CertificateLoader.LoadCertificateFromFile(Path.Combine(Certificates, "n1.crt"));
        Assert.Equal("CN=plain", made.Issuer);
    }

    [Fact]
    public async Task Expired_authority_signs_nothing()
    {
        Needs.Ecdsa();
        var madeAt = _prompt.Time.GetUtcNow().AddDays(-1).AddMinutes(-1);
        CertificateFiles.MakeAuthority(Certificates, TimeSpan.FromDays(1), madeAt);

        Assert.Equal(ExitCodes.Local, await _prompt.RunAsync("cert", "node", "n1", "--folder", Certificates));

        Assert.Contains("After the CA has expired", _prompt.Error, StringComparison.Ordinal);
        Assert.False(File.Exists(Path.Combine(Certificates, "n1.key")));
    }
}
