using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Cli;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Host;
using RaftCluster.Node.Operations.Supervision;
using RaftCluster.Node.Platform.Connections;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Client;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Platform.Security;

/// <summary>Nodes know each other by certificates that name them.</summary>
public sealed class CertificateTests : IDisposable
{
    private static readonly DateTimeOffset _now = DateTimeOffset.UtcNow;

    private readonly string _folder = Directory.CreateTempSubdirectory("raft-certs-").FullName;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public CertificateTests()
    {
        Needs.Ecdsa();
        CertificateFiles.MakeAuthority(_folder, TimeSpan.FromDays(30), _now - TimeSpan.FromDays(5));
    }

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    /// <summary>
    /// names in the certificate of the called node, beside its id → whether it is taken for n2 at 10.0.0.2
    /// </summary>
    public static TheoryData<string, string[], bool> Called =>
        new()
        {
            { "n2", [], true },
            { "node", ["10.0.0.2"], true },
            { "node", ["raft2.example"], true },
            { "n3", [], false },
            { "node", ["10.0.0.3"], false },
        };

    [Theory, MemberData(nameof(Called))]
    public async Task A_node_speaks_with_whom_its_certificate_names(string id, string[] names, bool isTaken)
    {
        var caller = Open("n1");
        var called = Open(id, names);
        var n2 = new Member(
            "n2",
            new Uri("https://raft2.example:8001"),
            new IPEndPoint(IPAddress.Parse("10.0.0.2"), 7001)
        );

        var (protecting, shown) = await MeetAsync(caller, called, n2);

        if (!isTaken)
        {
            Assert.Contains(
                "not n2",
                (await Assert.ThrowsAsync<IOException>(() => protecting)).Message,
                StringComparison.Ordinal
            );
            return;
        }

        await using var stream = await protecting;
        Assert.Null(called.CheckCaller(await shown, "n1", known: null));
        Assert.Contains("not n3", called.CheckCaller(await shown, "n3", known: null), StringComparison.Ordinal);
        Assert.Equal("n1 presented no certificate", called.CheckCaller(null, "n1", known: null));
    }

    [Fact]
    public async Task Foreign_or_expired_certificate_is_rejected_with_the_reason()
    {
        var elsewhere = Directory.CreateDirectory(Path.Combine(_folder, "other")).FullName;
        CertificateFiles.MakeAuthority(elsewhere, TimeSpan.FromDays(30), _now);
        CertificateFiles.MakeNode(elsewhere, "n2", [], TimeSpan.FromDays(10), _now);
        CertificateFiles.MakeNode(_folder, "n3", [], TimeSpan.FromDays(1), _now - TimeSpan.FromDays(2));
        var n1 = Open("n1");
        foreach (var (id, folder) in new[] { ("n2", elsewhere), ("n3", _folder) })
        {
            var other = NodeCertificates.Open(Files(folder, id), TimeProvider.System, NullLogger.Instance);
            var member = new Member(id, new Uri("https://127.0.0.1:1"), new IPEndPoint(IPAddress.Loopback, 1));
            var (protecting, _) = await MeetAsync(n1, other, member);
            Assert.Contains(
                "is not trusted",
                (await Assert.ThrowsAsync<IOException>(() => protecting)).Message,
                StringComparison.Ordinal
            );
        }
    }

    [Fact]
    public async Task Node_under_a_shared_CA_is_known_by_a_name_that_all_nodes_have()
    {
        foreach (
            var (id, names) in new[]
            {
                ("n1", (string[])["nodes.example"]),
                ("n2", ["nodes.example"]),
                ("shop", ["shop.example"]),
            }
        )
        {
            CertificateFiles.MakeNode(_folder, id, names, TimeSpan.FromDays(10), _now);
        }

        var n1 = NodeCertificates.Open(
            Files(_folder, "n1") with
            {
                Name = "nodes.example",
            },
            TimeProvider.System,
            NullLogger.Instance
        );
        foreach (
            var (id, said) in new[]
            {
                ("n2", null),
                ("shop", "is not a node certificate: it does not name nodes.example"),
            }
        )
        {
            var other = NodeCertificates.Open(Files(_folder, id), TimeProvider.System, NullLogger.Instance);
            var (protecting, _) = await MeetAsync(
                n1,
                other,
                new Member(id, new Uri("https://127.0.0.1:1"), new IPEndPoint(IPAddress.Loopback, 1))
            );
            if (said is null)
            {
                await (await protecting).DisposeAsync();
            }
            else
            {
                Assert.Contains(
                    said,
                    (await Assert.ThrowsAsync<IOException>(() => protecting)).Message,
                    StringComparison.Ordinal
                );
            }
        }

        var without = Assert.Throws<InvalidDataException>(() =>
            NodeCertificates.Open(
                Files(_folder, "shop") with
                {
                    Name = "nodes.example",
                },
                TimeProvider.System,
                NullLogger.Instance
            )
        );
        Assert.Contains("shop.crt does not name nodes.example", without.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Node_with_a_certificate_speaks_both_HTTP_versions_and_no_clear_text()
    {
        await using var node = await TestNode.LeaderAsync(options =>
            options with
            {
                Security = TestCertificates.Of("n1"),
            }
        );
        var value = new byte[1 << 20];
        Random.Shared.NextBytes(value);
        foreach (var http in (HttpClient[])[node.Http, node.Http2])
        {
            Assert.Equal("https", http.BaseAddress!.Scheme);
            Assert.True((await TestNode.SendAsync(http, "PUT", "/v1/kv/a", value)).Status is 200 or 201);
            var answer = await TestNode.SendAsync(http, "GET", "/v1/kv/a", body: null);
            Assert.Equal((200, http.DefaultRequestVersion), (answer.Status, answer.Version));
            Assert.Equal(value, answer.Bytes);
        }

        using var clear = new HttpClient();
        await Assert.ThrowsAsync<HttpRequestException>(() =>
            clear.GetAsync(new Uri(node.Self.Url, "/livez"), Cancellation)
        );
        var certificate = (await node.GetAsync("/v1/node")).Json.GetProperty("certificate");
        Assert.Equal("CN=n1", certificate.GetProperty("subject").GetString());
        Assert.InRange(certificate.GetProperty("notAfter").GetDateTimeOffset(), _now, _now + TimeSpan.FromDays(1.1));
    }

    [Fact]
    public void A_new_certificate_is_taken_while_the_node_runs_and_a_broken_one_is_not()
    {
        var time = new VirtualTime(jumps: false);
        CertificateFiles.MakeNode(_folder, "n1", [], TimeSpan.FromDays(10), _now);
        var files = Files(_folder, "n1");
        var certificates = NodeCertificates.Open(files, time, NullLogger.Instance);
        var first = certificates.Certificate.SerialNumber;

        File.WriteAllText(files.Certificate, "half of it");
        time.Advance(TimeSpan.FromSeconds(6));
        Assert.Equal(first, certificates.Certificate.SerialNumber);

        File.Delete(files.Certificate);
        File.Delete(files.Key);
        CertificateFiles.MakeNode(_folder, "n1", [], TimeSpan.FromDays(10), _now);
        time.Advance(TimeSpan.FromSeconds(6));
        Assert.NotEqual(first, certificates.Certificate.SerialNumber);
    }

    [Fact]
    public void New_certificate_that_others_would_reject_is_logged_and_not_taken()
    {
        var (time, log) = (new VirtualTime(jumps: false), new LogLines());
        CertificateFiles.MakeNode(_folder, "n1", [], TimeSpan.FromDays(10), _now);
        var files = Files(_folder, "n1");
        var certificates = NodeCertificates.Open(files, time, log);
        certificates.SetSelf(
            new Member("n1", new Uri("https://127.0.0.1:8001"), new IPEndPoint(IPAddress.Loopback, 7001))
        );
        Assert.Empty(log.Lines);
        var first = certificates.Certificate.SerialNumber;
        var elsewhere = Directory.CreateDirectory(Path.Combine(_folder, "other")).FullName;
        CertificateFiles.MakeAuthority(elsewhere, TimeSpan.FromDays(30), _now);
        CertificateFiles.MakeNode(elsewhere, "n1", [], TimeSpan.FromDays(10), _now);
        CertificateFiles.MakeNode(_folder, "n2", ["10.0.0.2"], TimeSpan.FromDays(10), _now);
        CertificateFiles.MakeNode(_folder, "old", ["n1"], TimeSpan.FromDays(1), _now - TimeSpan.FromDays(2));

        foreach (
            var (folder, id, said) in new[]
            {
                (elsewhere, "n1", "is not signed by any of the CAs"),
                (_folder, "old", "is expired or not yet valid"),
            }
        )
        {
            Replace(files, folder, id);
            time.Advance(TimeSpan.FromSeconds(6));
            Assert.Equal(first, certificates.Certificate.SerialNumber);
            time.Advance(TimeSpan.FromSeconds(6));
            _ = certificates.Certificate;
            Assert.Contains(said, Assert.Single(log.Lines), StringComparison.Ordinal);
            log.Clear();
        }

        CertificateFiles.MakeNode(_folder, "new", ["n1"], TimeSpan.FromDays(10), _now);
        Replace(files, _folder, "new");
        time.Advance(TimeSpan.FromSeconds(6));
        Assert.NotEqual(first, certificates.Certificate.SerialNumber);

        static void Replace(TlsOptions files, string folder, string id)
        {
            File.Copy(Path.Combine(folder, $"{id}.crt"), files.Certificate, overwrite: true);
            File.Copy(Path.Combine(folder, $"{id}.key"), files.Key, overwrite: true);
        }
    }

    [Fact]
    public void Every_certificate_of_a_file_counts_and_its_own_may_stand_anywhere()
    {
        CertificateFiles.MakeNode(_folder, "n1", [], TimeSpan.FromDays(10), _now);
        var (files, log) = (Files(_folder, "n1"), new LogLines());
        var (ca, own) = (File.ReadAllText(files.Authorities), File.ReadAllText(files.Certificate));
        var other = Directory.CreateDirectory(Path.Combine(_folder, "other")).FullName;
        CertificateFiles.MakeAuthority(other, TimeSpan.FromDays(30), _now);
        File.WriteAllText(files.Authorities, File.ReadAllText(Path.Combine(other, "ca.crt")).TrimEnd() + "\uFEFF" + ca);
        File.WriteAllText(files.Certificate, ca + own, System.Text.Encoding.Unicode);

        Assert.Equal("CN=n1", NodeCertificates.Open(files, TimeProvider.System, log).Certificate.Subject);
        Assert.Empty(log.Lines);

        File.AppendAllText(files.Authorities, "-----BEGIN CERTIFICATE-----\nMIIBhroken\n-----END CERTIFICATE-----\n");
        _ = NodeCertificates.Open(files, TimeProvider.System, log);
        Assert.Contains("certificate 3, which begins in line", Assert.Single(log.Lines), StringComparison.Ordinal);
    }

    [Theory, InlineData(true), InlineData(false)]
    public async Task Connection_ends_when_its_CA_is_taken_out(bool atCaller)
    {
        var (time, log) = (new FakeTimeProvider(_now), new LogLines());
        var other = Directory.CreateDirectory(Path.Combine(_folder, "other")).FullName;
        CertificateFiles.MakeAuthority(other, TimeSpan.FromDays(30), _now);
        CertificateFiles.MakeNode(other, "n1", [], TimeSpan.FromDays(20), _now);
        CertificateFiles.MakeNode(_folder, "n2", [], TimeSpan.FromDays(20), _now);
        var (newCa, oldCa) = (
            File.ReadAllText(Files(other, "n1").Authorities),
            File.ReadAllText(Files(_folder, "n2").Authorities)
        );
        File.WriteAllText(Files(other, "n1").Authorities, $"{newCa}\n{oldCa}");
        File.WriteAllText(Files(_folder, "n2").Authorities, $"{newCa}\n{oldCa}");
        var n1 = NodeCertificates.Open(Files(other, "n1"), time, log);
        var n2 = NodeCertificates.Open(Files(_folder, "n2"), time, log);
        await using var watch = n1.StartWatching();
        var address = new IPEndPoint(IPAddress.Loopback, FreePorts.Find(1)[0]);
        await using var listener = await PeerListener.StartAsync(
            address,
            connection => connection.Transport.Input.CopyToAsync(connection.Transport.Output),
            NullLoggerFactory.Instance,
            time,
            new NodeConnections(ConnectionLimits.OfProcess(null), NullLoggerFactory.Instance, time).Peers,
            (atCaller ? n2 : n1).ForPeers
        );
        using var socket = new TcpClient();
        await socket.ConnectAsync(address, Cancellation);
        var called = new Member(atCaller ? "n2" : "n1", new Uri("https://127.0.0.1:8001"), address);
        await using var stream = await (atCaller ? n1 : n2).ProtectAsync(socket.GetStream(), called, Cancellation);
        await stream.WriteAsync(new byte[1], Cancellation);
        Assert.Equal(1, await stream.ReadAsync(new byte[1], Cancellation));

        File.WriteAllText(Files(other, "n1").Authorities, newCa);
        time.Advance(TimeSpan.FromSeconds(6));
        var end = await Record.ExceptionAsync(() => stream.ReadExactlyAsync(new byte[1], Cancellation).AsTask());
        Assert.IsType<IOException>(end, exactMatch: false);
    }

    [Fact]
    public async Task Expiry_is_the_earliest_in_the_chain_and_is_logged()
    {
        var (time, log) = (new FakeTimeProvider(_now), new LogLines());
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=ca", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        using var authority = request.CreateSelfSigned(_now.AddDays(-1), _now.AddDays(2));
        using var ownKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        using var own = new CertificateRequest("CN=n1", ownKey, HashAlgorithmName.SHA256).Create(
            authority.SubjectName,
            X509SignatureGenerator.CreateForECDsa(key),
            _now.AddDays(-1),
            _now.AddDays(300),
            [1]
        );
        var files = Files(_folder, "n1");
        File.WriteAllText(files.Authorities, authority.ExportCertificatePem());
        File.WriteAllText(files.Certificate, own.ExportCertificatePem());
        File.WriteAllText(files.Key, ownKey.ExportPkcs8PrivateKeyPem());
        var certificates = NodeCertificates.Open(files, time, log);
        Assert.Equal(authority.NotAfter.ToUniversalTime(), certificates.Chain.NotAfter);
        Assert.Equal(certificates.Chain.Authority, Assert.Single(certificates.Chain.TrustedAuthorities));

        await using var watch = certificates.StartWatching();
        time.Advance(TimeSpan.FromSeconds(1));
        await log.WhenLoggedAsync();
        Assert.Contains("CN=ca expires at", Assert.Single(log.Lines), StringComparison.Ordinal);
    }

    [Fact]
    public void Client_names_an_expired_certificate_as_that()
    {
        CertificateFiles.MakeNode(_folder, "n1", [], TimeSpan.FromDays(1), _now - TimeSpan.FromDays(2));
        var files = Files(_folder, "n1");
        using var expired = X509CertificateLoader.LoadCertificateFromFile(files.Certificate);
        var trust = new RaftCluster.Client.ServerTrust(
            new RaftCluster.Client.AuthoritiesFile(files.Authorities).Newest
        );
        Assert.Contains(
            "CN=n1, has expired at",
            trust.ValidationError("n1", expired, null, SslPolicyErrors.None)?.Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Advice_for_an_expired_authority_is_not_to_renew()
    {
        var ended = Path.Combine(_folder, "ended");
        CertificateFiles.MakeAuthority(ended, TimeSpan.FromDays(1), _now - TimeSpan.FromDays(2));
        CertificateFiles.MakeNode(ended, "n1", [], TimeSpan.FromDays(1), _now - TimeSpan.FromDays(2));
        var files = Files(ended, "n1");
        using var expired = X509CertificateLoader.LoadCertificateFromFile(files.Certificate);
        var trust = new RaftCluster.Client.ServerTrust(
            new RaftCluster.Client.AuthoritiesFile(files.Authorities).Newest
        );
        var cause = trust.ValidationError("n1", expired, null, SslPolicyErrors.None);

        var advice = Failure.OfMismatch(
            new("unreachable", RaftCluster.Client.Outcome.NotApplied, endpoint: null, cause)
        );

        Assert.Equal(Failure.ExpiredAuthorityHint, advice);
    }

    [Theory]
    [InlineData("n2", 0, "must use a host name")]
    [InlineData("n1", -2, "Renew the certificate")]
    [InlineData("n1", 2, "Check the clocks")]
    public async Task Advice_after_a_handshake_fits_the_fault_of_the_certificate(string host, int startDay, string hint)
    {
        CertificateFiles.MakeNode(_folder, "n1", [], TimeSpan.FromDays(1), _now + TimeSpan.FromDays(startDay));
        var files = Files(_folder, "n1");
        using var pem = X509Certificate2.CreateFromPemFile(files.Certificate, files.Key);

        // Windows can't serve with a key that was read from PEM.
        using var certificate = X509CertificateLoader.LoadPkcs12(pem.Export(X509ContentType.Pkcs12), null);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var dialing = new TcpClient();
        await dialing.ConnectAsync((IPEndPoint)listener.LocalEndpoint, Cancellation);
        await using var server = new SslStream((await listener.AcceptTcpClientAsync(Cancellation)).GetStream());
        var serving = server.AuthenticateAsServerAsync(new() { ServerCertificate = certificate }, Cancellation);
        await using var client = new SslStream(dialing.GetStream());
        var options = new RaftCluster.Client.ServerTrust(
            new RaftCluster.Client.AuthoritiesFile(files.Authorities).Newest
        ).Options();
        options.TargetHost = host;

        var cause = await Record.ExceptionAsync(() => client.AuthenticateAsClientAsync(options, Cancellation));
        dialing.Close();
        await serving.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );

        Assert.Contains(
            hint,
            Failure.OfMismatch(new("unreachable", RaftCluster.Client.Outcome.NotApplied, endpoint: null, cause)),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Health_command_says_why_it_rejects_the_certificate()
    {
        CertificateFiles.MakeNode(_folder, "n1", [], TimeSpan.FromDays(1), _now);
        CertificateFiles.MakeNode(_folder, "old", [], TimeSpan.FromDays(1), _now - TimeSpan.FromDays(2));
        var (files, old) = (Files(_folder, "n1"), Files(_folder, "old"));
        using var pem = X509Certificate2.CreateFromPemFile(old.Certificate, old.Key);
        using var expired = X509CertificateLoader.LoadPkcs12(pem.Export(X509ContentType.Pkcs12), null);
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        string[] node = ["--node", "n1", "--data", _folder, "--http", $"https://{listener.LocalEndpoint}"];
        string[] tls = ["--tls-cert", files.Certificate, "--tls-key", files.Key, "--tls-ca", files.Authorities];
        using var said = new StringWriter();

        var probing = HealthCommand.RunAsync([.. node, .. tls], new Dictionary<string, string>(), said, said);
        Assert.False(probing.IsCompleted, said.ToString());
        await using var server = new SslStream((await listener.AcceptTcpClientAsync(Cancellation)).GetStream());
        await server
            .AuthenticateAsServerAsync(new() { ServerCertificate = expired }, Cancellation)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);

        Assert.Equal(1, await probing);
        Assert.Contains("expired", said.ToString(), StringComparison.Ordinal);
    }

    /// <summary>what is wrong with which file → what is said</summary>
    public static TheoryData<string, string, string> Broken =>
        new()
        {
            { "n1.crt", "", "n1.crt holds no certificate" },
            { "n1.key", "", "n1.key is empty" },
            { "n1.key", "another", "n1.key holds another certificate's key, and not that of CN=n1 in" },
            {
                "n1.key",
                "-----BEGIN ENCRYPTED PRIVATE KEY-----\nMIIB\n-----END ENCRYPTED PRIVATE KEY-----\n",
                "n1.key holds a key that is encrypted"
            },
            {
                "n1.key",
                "-----BEGIN PRIVATE KEY-----\nMIIB\n-----END PRIVATE KEY-----\n",
                "n1.key holds a private key that is corrupt"
            },
            {
                "n1.key",
                "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n",
                "n1.key holds no private key: PEM is expected, starting with -----BEGIN PRIVATE KEY-----; "
                    + "it has a certificate"
            },
            { "ca.crt", "nothing", "ca.crt holds no certificate" },
        };

    [Theory, MemberData(nameof(Broken))]
    public void A_file_that_holds_something_else_is_named_at_the_start(string file, string holds, string said)
    {
        CertificateFiles.MakeNode(_folder, "n1", [], TimeSpan.FromDays(10), _now);
        CertificateFiles.MakeNode(_folder, "n2", [], TimeSpan.FromDays(10), _now);
        File.WriteAllText(
            Path.Combine(_folder, file),
            holds == "another" ? File.ReadAllText(Path.Combine(_folder, "n2.key")) : holds
        );
        var wrong = Assert.Throws<InvalidDataException>(() =>
            NodeCertificates.Open(Files(_folder, "n1"), TimeProvider.System, NullLogger.Instance)
        );
        Assert.Contains(said, wrong.Message, StringComparison.Ordinal);
    }

    private static TlsOptions Files(string folder, string id) =>
        new(Path.Combine(folder, $"{id}.crt"), Path.Combine(folder, $"{id}.key"), Path.Combine(folder, "ca.crt"));

    private NodeCertificates Open(string id, params string[] names)
    {
        CertificateFiles.MakeNode(_folder, id, names, TimeSpan.FromDays(10), _now);
        return NodeCertificates.Open(Files(_folder, id), TimeProvider.System, NullLogger.Instance);
    }

    /// <summary>Has one call another over a real connection.</summary>
    private static async Task<(Task<Stream> Protecting, Task<X509Certificate2?> Shown)> MeetAsync(
        NodeCertificates caller,
        NodeCertificates called,
        Member to
    )
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var dialing = new TcpClient();
        await dialing.ConnectAsync((IPEndPoint)listener.LocalEndpoint, Cancellation);
        var answering = new SslStream((await listener.AcceptTcpClientAsync(Cancellation)).GetStream());
        var protecting = caller.ProtectAsync(dialing.GetStream(), to, Cancellation).AsTask();
        return (protecting, ShownAsync());

        async Task<X509Certificate2?> ShownAsync()
        {
            await answering.AuthenticateAsServerAsync(called.ForPeers.Tls(), Cancellation);
            return answering.RemoteCertificate as X509Certificate2;
        }
    }
}
