using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Client;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Platform.Security;

/// <summary>No node requests a URL that a certificate names. Clients do so only to complete a chain.</summary>
public sealed class CompanyCertificateTests : IDisposable
{
    private readonly string _folder = Directory.CreateTempSubdirectory("raft-company-").FullName;
    private readonly CompanyCa _ca;

    public CompanyCertificateTests() => _ca = new CompanyCa(_folder);

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _ca.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public async Task Peers_need_whole_chains_and_download_nothing(bool callerIsWhole, bool calledIsWhole)
    {
        var caller = Open(_ca.Issue("n1", callerIsWhole));
        var called = Open(_ca.Issue("n2", calledIsWhole));
        using var port = new TcpListener(IPAddress.Loopback, 0);
        port.Start();
        using var link = new TcpClient();
        await link.ConnectAsync((IPEndPoint)port.LocalEndpoint, Stop);
        await using var server = new SslStream(new NetworkStream(await port.AcceptSocketAsync(Stop), ownsSocket: true));
        var n2 = new Member("n2", new Uri("https://n2:8001"), (IPEndPoint)port.LocalEndpoint);

        var accepting = server.AuthenticateAsServerAsync(called.ForPeers.Tls(), Stop);
        var calling = await Record.ExceptionAsync(() => caller.ProtectAsync(link.GetStream(), n2, Stop).AsTask());
        var accepted = await Record.ExceptionAsync(() => accepting);

        if (!calledIsWhole)
        {
            Assert.Contains(
                "The certificate of CN=intermediate is missing",
                calling!.Message,
                StringComparison.Ordinal
            );
        }
        else
        {
            Assert.Equal(callerIsWhole ? null : typeof(AuthenticationException), accepted?.GetType());
        }

        Assert.False(_ca.WasCalled);
    }

    [Fact]
    public void Incomplete_own_chain_names_the_missing_certificate_and_file()
    {
        var files = _ca.Issue("n1", withIntermediate: false);
        var set = CertificateSet.Read(
            files,
            [.. new[] { files.Certificate, files.Key, _ca.Root }.Select(File.ReadAllBytes)]
        );

        var text = Assert.Single(CertificateProblems.Of(set, self: null)).Text;

        Assert.Contains("The certificate of CN=intermediate is missing", text, StringComparison.Ordinal);
        Assert.Contains("append it to the certificate file of CN=n1", text, StringComparison.Ordinal);
        Assert.False(_ca.WasCalled);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Client_with_whole_chains_writes_and_downloads_nothing(bool isHttp2)
    {
        var security = Security(_ca.Issue("n1"));
        var (leader, follower) = await TestNode.PairAsync(options => options with { Security = security });
        await using var first = leader;
        await using var second = follower;
        using var client = Client(follower, _ca.Issue("web", isNode: false), isHttp2);

        await client.PutAsync("a", "1"u8.ToArray(), cancellation: Stop);

        Assert.Equal("1", (await leader.GetAsync("/v1/kv/a")).Text);
        Assert.False(_ca.WasCalled);
    }

    [Fact]
    public async Task Client_still_completes_both_chains_by_a_download()
    {
        var security = Security(_ca.Issue("n1", withIntermediate: false));
        await using var node = await TestNode.LeaderAsync(options => options with { Security = security });
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(Stop);
        var serving = _ca.ServeAsync(stop.Token);
        using var client = Client(node, _ca.Issue("web", withIntermediate: false, isNode: false), isHttp2: false);

        await client.PutAsync("a", "1"u8.ToArray(), cancellation: Stop);

        Assert.Equal("1", (await client.GetAsync("a", cancellation: Stop)).Row!.Text);
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => serving);
    }

    [Theory]
    [Long]
    [InlineData(false, true, true, "CN=intermediate is missing", "append it to the node's --tls-cert")]
    [InlineData(true, false, true, "CN=intermediate is missing", "web.crt")]
    [InlineData(true, true, false, "CN=root is missing", "add it to the client's CA file")]
    public async Task Client_that_waits_for_a_download_names_the_certificate(
        bool nodeIsWhole,
        bool clientIsWhole,
        bool hasCa,
        string missing,
        string advice
    )
    {
        var security = Security(_ca.Issue("n1", nodeIsWhole));
        await using var node = await TestNode.LeaderAsync(options => options with { Security = security });
        var files = _ca.Issue("web", clientIsWhole, isNode: false);
        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [node.Http.BaseAddress!],
                AuthoritiesFile = hasCa ? _ca.Root : null,
                CertificateFile = clientIsWhole ? null : files.Certificate,
                KeyFile = clientIsWhole ? null : files.Key,
                Patience = TimeSpan.FromSeconds(6),
            }
        );

        var failed = await Assert.ThrowsAsync<ClusterUnavailableException>(() =>
            client.PutAsync("a", "1"u8.ToArray(), cancellation: Stop)
        );

        Assert.Contains(missing, failed.Message, StringComparison.Ordinal);
        Assert.Contains(advice, failed.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Caller_of_an_unknown_CA_makes_the_node_request_nothing()
    {
        var security = Security(_ca.Issue("n1"));
        await using var node = await TestNode.LeaderAsync(options => options with { Security = security });
        using var other = new CompanyCa(Path.Combine(_folder, "other"));
        var stranger = Open(other.Issue("stranger", withIntermediate: false));
        var tls = stranger.ToServer(static (_, certificate, _, _) => certificate is not null);
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = tls });

        await Assert.ThrowsAsync<HttpRequestException>(() => http.GetAsync(node.Http.BaseAddress, Stop));

        Assert.False(other.WasCalled);
    }

    private static NodeCertificates Open(TlsOptions files) =>
        NodeCertificates.Open(files, TimeProvider.System, NullLogger.Instance);

    private NodeSecurity Security(TlsOptions files) =>
        new(Open(files with { ClientAuthorities = _ca.Root, IsClientRequired = true }), Admins: null);

    private RaftClusterClient Client(TestNode node, TlsOptions files, bool isHttp2) =>
        new(
            new RaftClusterOptions
            {
                Endpoints = [node.Http.BaseAddress!],
                AuthoritiesFile = _ca.Root,
                CertificateFile = files.Certificate,
                KeyFile = files.Key,
                FollowLeader = false,
                Http2 = isHttp2,
            }
        );
}
