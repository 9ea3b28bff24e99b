using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Google.Protobuf;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Client;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Client;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Platform.Security;

/// <summary>Clients that are known by a certificate: its common name is a token's.</summary>
public sealed class ClientCertificateTests : IDisposable
{
    private const string Admin = "an-administrators-token-of-the-file";

    private readonly string _folder = Directory.CreateTempSubdirectory("raft-clients-").FullName;
    private readonly VirtualTime _time = new(jumps: false);
    private readonly CompanyCa[] _authorities;

    public ClientCertificateTests()
    {
        _authorities = [new(In("nodes")), new(In("clients")), new(In("strange"))];
        _authorities[0].Issue("n1");
        _authorities[1].Issue("web", isNode: false);
        _authorities[1].Issue("nobody", isNode: false);
        _authorities[2].Issue("web", isNode: false);
        File.WriteAllText(In("admin"), Admin);
    }

    public void Dispose()
    {
        var wasCalled = Array.Exists(_authorities, authority => authority.WasCalled);
        Array.ForEach(_authorities, authority => authority.Dispose());
        Directory.Delete(_folder, recursive: true);
        Assert.False(wasCalled, "the URL of a certificate was requested");
    }

    [Fact]
    public async Task Certificate_name_is_a_tokens_on_every_node_and_for_both_apis()
    {
        var (leader, follower) = await TestNode.PairAsync(options =>
            options with
            {
                Security = Security(isRequired: false, asksForTokens: true),
            }
        );
        await using var first = leader;
        await using var second = follower;
        Assert.Equal(
            201,
            (
                await leader.SendAsync(
                    "PUT",
                    "/v1/tokens/web",
                    """{"role":"write","on":["kv/app/"]}""",
                    $"Authorization: Bearer {Admin}"
                )
            ).Status
        );

        foreach (var node in (TestNode[])[leader, follower])
        {
            using var web = Http(node, "clients/web");
            Assert.Equal(
                201,
                (await TestNode.SendAsync(web, "PUT", $"/v1/kv/app/{node.Self.Id}", "1"u8.ToArray())).Status
            );
            Assert.Equal(403, (await TestNode.SendAsync(web, "PUT", "/v1/kv/other", "1"u8.ToArray())).Status);
            // Which only the leader answers, so that it must be told who asks.
            Assert.Equal(
                200,
                (
                    await TestNode.SendAsync(
                        web,
                        "POST",
                        "/v1/txn",
                        """{"then":[{"op":"add","key":"app/n","by":1}]}"""u8.ToArray()
                    )
                ).Status
            );
            Assert.Equal(EtcdStatus.Ok, await new EtcdClient(web).FailAsync("KV/Put", Put("app/b")));
            Assert.Equal(EtcdStatus.PermissionDenied, await new EtcdClient(web).FailAsync("KV/Put", Put("b")));

            foreach (
                var (shown, said) in ((string?, string)[])
                    [
                        (null, "a token is needed"),
                        ("clients/nobody", "raftctl token create nobody"),
                        ("strange/web", "is not trusted"),
                    ]
            )
            {
                using var other = Http(node, shown);
                var refused = await TestNode.SendAsync(other, "GET", "/v1/kv/app/a", null);
                Assert.Equal(401, refused.Status);
                Assert.Contains(said, refused.Text, StringComparison.Ordinal);
                Assert.Equal(
                    200,
                    (await TestNode.SendAsync(other, "GET", "/v1/kv", null, $"Authorization: Bearer {Admin}")).Status
                );
            }
        }
    }

    [Fact]
    public async Task Certificate_never_counts_for_a_page_of_an_allowed_origin()
    {
        const string Page = "Origin: https://app.example";
        await using var node = await TestNode.LeaderAsync(options =>
            options with
            {
                Security = Security(isRequired: false, asksForTokens: true),
                AllowedOrigins = ["https://app.example"],
            }
        );
        await node.SendAsync("PUT", "/v1/tokens/web", """{"role":"write"}""", $"Authorization: Bearer {Admin}");
        using var web = Http(node, "clients/web");

        Assert.Equal(401, (await TestNode.SendAsync(web, "GET", "/v1/kv", null, Page)).Status);
        Assert.Equal(200, (await TestNode.SendAsync(web, "GET", "/v1/kv", null)).Status);
    }

    [Fact]
    public async Task Caller_other_than_a_node_cannot_speak_for_a_certificate()
    {
        await using var node = await TestNode.LeaderAsync(options =>
            options with
            {
                Security = Security(isRequired: false, asksForTokens: true),
            }
        );
        await node.SendAsync("PUT", "/v1/tokens/web", """{"role":"write"}""", $"Authorization: Bearer {Admin}");
        using var web = Http(node, "clients/web");

        // Who claims to be a node, and does not show the nodes' token, is nobody.
        Assert.Equal(401, (await node.GetAsync("/v1/kv", "Raft-Forwarded-By: n2", "Raft-Caller: web")).Status);
        Assert.Equal(401, (await TestNode.SendAsync(web, "GET", "/v1/kv", null, "Raft-Forwarded-By: n2")).Status);

        // A browser shows the certificate for every page.
        Assert.Equal(
            403,
            (await TestNode.SendAsync(web, "POST", "/v1/txn", "{}"u8.ToArray(), "Origin: https://evil.example")).Status
        );
        Assert.Equal(
            403,
            (await TestNode.SendAsync(web, "POST", "/v3/kv/put", "{}"u8.ToArray(), "Sec-Fetch-Site: cross-site")).Status
        );
        Assert.Equal(200, (await TestNode.SendAsync(web, "GET", "/v1/kv", null, "Sec-Fetch-Site: same-origin")).Status);
    }

    [Fact]
    public async Task Where_it_is_required_nobody_connects_without_but_the_nodes()
    {
        var (leader, follower) = await TestNode.PairAsync(options =>
            options with
            {
                Security = Security(isRequired: true, asksForTokens: false),
            }
        );
        await using var first = leader;
        await using var second = follower;

        using var web = Http(follower, "clients/web");
        Assert.Equal(201, (await TestNode.SendAsync(web, "PUT", "/v1/kv/a", "1"u8.ToArray())).Status);
        Assert.Equal(
            200,
            (
                await TestNode.SendAsync(
                    web,
                    "POST",
                    "/v1/txn",
                    """{"then":[{"op":"add","key":"n","by":1}]}"""u8.ToArray()
                )
            ).Status
        );
        foreach (var shown in (string?[])[null, "strange/web"])
        {
            using var other = Http(follower, shown);
            await Assert.ThrowsAsync<HttpRequestException>(() => TestNode.SendAsync(other, "GET", "/livez", null));
        }

        // With its root, the client's own chain is complete.
        await File.AppendAllLinesAsync(
            In("clients/web.crt"),
            File.ReadLines(In("clients/ca.crt")),
            TestContext.Current.CancellationToken
        );
        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [follower.Http.BaseAddress!],
                AuthoritiesFile = In("nodes/ca.crt"),
                CertificateFile = In("clients/web.crt"),
                KeyFile = In("clients/web.key"),
                FollowLeader = false,
            }
        );
        Assert.Equal("1", (await client.GetAsync("a", cancellation: TestContext.Current.CancellationToken)).Row!.Text);
    }

    [Fact]
    public async Task Another_CA_shuts_out_who_is_connected_already()
    {
        await using var node = await TestNode.LeaderAsync(options =>
            options with
            {
                Security = Security(isRequired: false, asksForTokens: true),
            }
        );
        await node.SendAsync("PUT", "/v1/tokens/web", """{"role":"write"}""", $"Authorization: Bearer {Admin}");
        using var web = Http(node, "clients/web");
        Assert.Equal(200, (await TestNode.SendAsync(web, "GET", "/v1/kv", null)).Status);

        File.Copy(In("strange/ca.crt"), In("clients/ca.crt"), overwrite: true);
        _time.Advance(TimeSpan.FromSeconds(6));

        Assert.Equal(401, (await TestNode.SendAsync(web, "GET", "/v1/kv", null)).Status);
        using var other = Http(node, "strange/web");
        Assert.Equal(200, (await TestNode.SendAsync(other, "GET", "/v1/kv", null)).Status);
    }

    private static PutRequest Put(string key) => new() { Key = ByteString.CopyFromUtf8(key) };

    private string In(string name) => Path.Combine(_folder, name);

    private NodeSecurity Security(bool isRequired, bool asksForTokens)
    {
        var files = new TlsOptions(
            In("nodes/n1.crt"),
            In("nodes/n1.key"),
            In("nodes/ca.crt"),
            ClientAuthorities: In("clients/ca.crt"),
            IsClientRequired: isRequired
        );
        return new NodeSecurity(
            NodeCertificates.Open(files, _time, NullLogger.Instance),
            asksForTokens ? AdminTokens.Open(In("admin"), _time, NullLogger.Instance) : null
        );
    }

    private HttpClient Http(TestNode node, string? certificate)
    {
        var shown = certificate is null
            ? null
            : new ClientCertificate(In($"{certificate}.crt"), In($"{certificate}.key")).WithChain([
                X509CertificateLoader.LoadCertificateFromFile(In($"{Path.GetDirectoryName(certificate)}/ca.crt")),
            ]);
        return new HttpClient(
            new SocketsHttpHandler
            {
                SslOptions = new SslClientAuthenticationOptions
                {
                    RemoteCertificateValidationCallback = (_, server, _, _) => server?.Subject == "CN=n1",
                    ClientCertificateContext = shown,
                    CertificateChainPolicy = new()
                    {
                        DisableCertificateDownloads = true,
                        RevocationMode = X509RevocationMode.NoCheck,
                    },
                },
            }
        )
        {
            BaseAddress = node.Http.BaseAddress,
            DefaultRequestVersion = HttpVersion.Version20,
            DefaultVersionPolicy = HttpVersionPolicy.RequestVersionExact,
        };
    }
}
