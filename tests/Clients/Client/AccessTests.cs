using System.Net;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Cli;
using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

/// <summary>
/// Tokens and authorities that are renewed while a program runs, and whom the client takes for a node.
/// </summary>
public sealed class AccessTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory();
    private readonly Script _script = new();
    private readonly VirtualTime _time = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _script.Dispose();
        _folder.Delete(recursive: true);
    }

    [Fact]
    public async Task A_token_that_was_renewed_in_its_file_is_shown_without_a_restart()
    {
        var file = Path.Combine(_folder.FullName, "token");
        await File.WriteAllTextAsync(file, "\uFEFFbilling.old\r\n", Cancellation);
        _ = _script
            .Json(200, "", ("ETag", "\"1\""), ("Raft-Version", "1"))
            .Then(async _ =>
            {
                // It is replaced and revoked between two requests, sooner than the client would look again.
                await File.WriteAllTextAsync(file, "billing.new\n", Cancellation);
                return Script.Response(401, "", "text/plain", []);
            })
            .Json(200, "", ("ETag", "\"1\""), ("Raft-Version", "1"));
        using var client = Client(new() { Endpoints = [Script.N1], TokenFile = file });

        _ = await client.GetAsync("a", cancellation: Cancellation);
        _ = await client.GetAsync("a", cancellation: Cancellation);

        Assert.Equal(
            ["Bearer billing.old", "Bearer billing.old", "Bearer billing.new"],
            _script.Requests.Select(asked => asked.Header("Authorization"))
        );
    }

    [Fact]
    public async Task A_token_that_is_lent_for_a_time_is_asked_for_at_each_request()
    {
        _ = _script.Afterwards(_ => Task.FromResult(Script.Response(404, "", "text/plain", [])));
        var lent = 0;
        using var client = Client(
            new() { Endpoints = [Script.N1], TokenProvider = _ => ValueTask.FromResult<string?>($"t.{++lent}") }
        );

        _ = await client.GetAsync("a", cancellation: Cancellation);
        _ = await client.GetAsync("a", cancellation: Cancellation);

        Assert.Equal(["Bearer t.1", "Bearer t.2"], _script.Requests.Select(asked => asked.Header("Authorization")));
    }

    [Fact]
    public void Server_is_known_by_its_certificates_addresses_not_its_common_name()
    {
        using var authority = Certificate("CN=cluster", null, null);
        using var named = Certificate(
            "CN=n1",
            authority,
            names =>
            {
                names.AddIpAddress(IPAddress.Loopback);
                names.AddDnsName("n1.example");
            }
        );
        using var other = Certificate("CN=127.0.0.1", authority, names => names.AddDnsName("other.example"));
        using var bare = Certificate("CN=127.0.0.1", authority, null);
        var trust = new ServerTrust(() => new X509Certificate2Collection(authority));

        Assert.Null(trust.ValidationError("127.0.0.1", named, null, SslPolicyErrors.RemoteCertificateChainErrors));
        Assert.Null(trust.ValidationError("n1.example", named, null, SslPolicyErrors.None));
        Assert.All(
            (X509Certificate2[])[other, bare],
            shown =>
                Assert.Contains(
                    "does not name 127.0.0.1",
                    trust.ValidationError("127.0.0.1", shown, null, SslPolicyErrors.None)?.Message,
                    StringComparison.Ordinal
                )
        );
        using var stranger = Certificate("CN=others", null, null);
        Assert.Contains(
            "by no authority",
            new ServerTrust(() => new X509Certificate2Collection(stranger))
                .ValidationError("127.0.0.1", named, null, SslPolicyErrors.None)
                ?.Message,
            StringComparison.Ordinal
        );
        Assert.NotNull(
            new ServerTrust(null).ValidationError(
                "127.0.0.1",
                named,
                null,
                SslPolicyErrors.RemoteCertificateChainErrors
            )
        );
    }

    [Fact]
    public void Name_in_a_certificate_does_not_choose_the_hint()
    {
        using var authority = Certificate("CN=cluster", null, null);
        using var shown = Certificate("CN=corrupted frame", authority, names => names.AddDnsName("other.example"));
        var trust = new ServerTrust(() => new X509Certificate2Collection(authority));
        var rejection = trust.ValidationError("127.0.0.1", shown, null, SslPolicyErrors.None);

        var failure = Failure.Of(new ClusterUnavailableException("unreachable", Script.N1, rejection));

        Assert.Contains("listed in the node's certificate", failure?.Hint, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Authorities_are_read_again_however_their_file_was_put_together()
    {
        using var first = Certificate("CN=old", null, null);
        using var second = Certificate("CN=new", null, null);
        var path = Path.Combine(_folder.FullName, "ca.crt");
        await File.WriteAllTextAsync(path, first.ExportCertificatePem(), Cancellation);
        var file = new AuthoritiesFile(path);
        Assert.Equal(["CN=old"], file.Newest().Select(authority => authority.Subject));

        // 'cat old.crt new.crt', the first without a line end, the second with a byte-order mark.
        await File.WriteAllTextAsync(
            path,
            first.ExportCertificatePem() + "\uFEFF" + second.ExportCertificatePem().ReplaceLineEndings("\r\n"),
            Cancellation
        );
        Assert.Equal(["CN=old", "CN=new"], file.Newest().Select(authority => authority.Subject));

        File.Delete(path);
        Assert.Equal(2, file.Newest().Count);
    }

    private RaftClusterClient Client(RaftClusterOptions options) =>
        new(options with { Handler = _script, Time = _time, Jitter = new Random(1) });

    private static X509Certificate2 Certificate(
        string subject,
        X509Certificate2? issuer,
        Action<SubjectAlternativeNameBuilder>? name
    )
    {
        Needs.Ecdsa();
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(issuer is null, false, 0, true));
        if (name is not null)
        {
            var names = new SubjectAlternativeNameBuilder();
            name(names);
            request.CertificateExtensions.Add(names.Build());
        }

        var now = DateTimeOffset.UtcNow;
        return issuer is null
            ? request.CreateSelfSigned(now.AddDays(-1), now.AddDays(2))
            : request.Create(issuer, now.AddHours(-1), now.AddDays(1), RandomNumberGenerator.GetBytes(8));
    }
}
