using System.Text.Json.Nodes;
using RaftCluster.Client;
using RaftCluster.Replica;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.Node.Features.SignIn;
using RaftCluster.Tests.Replica;
using static RaftCluster.Tests.EndToEnd.Security.SignInCluster;

namespace RaftCluster.Tests.EndToEnd.Security;

/// <summary>Users sign in at a real OpenID provider, and use real nodes.</summary>
[Long]
public sealed class OidcProviderTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>cockroachdb/cockroach#103505 and jpadilla/pyjwt#1162</summary>
    [Fact]
    public async Task Sign_in_outlasts_a_rotation_and_a_restart_without_the_provider()
    {
        using var provider = await OidcProvider.StartAsync();
        await using var cluster = await StartAsync(3);
        var file = cluster.WriteFile(
            "shop.json",
            $$"""
            {"issuer":"{{provider.Url}}","audience":"raft",
             "rules":[{"role":"write","on":["kv/{sub}/"]},{"role":"read","on":["kv/team/{/groups}/"]}]}
            """
        );
        // A node gives up a fetch after five seconds, which a stalled machine may take. Each definition fetches again.
        var created = await Eventually.HasAsync(
            "the provider responds in time",
            async () =>
            {
                var run = (await cluster.RaftctlAsync(Admin, "issuer", "create", "shop", "--file", file)).Succeeds();
                return run.Error.Contains("the request timed out", StringComparison.Ordinal) ? null : run;
            }
        );
        Assert.Equal("keys: key-1", created.Out.Trim());
        Assert.Contains("EdDSA", created.Error, StringComparison.Ordinal);
        var before = await provider.SignInAsync("bob", Cancellation);
        var whoami = (await cluster.RaftctlAsync(before, "whoami")).Succeeds().Out;
        Assert.Matches("(?s)shop:bob.*write on kv/bob/.*read on kv/team/red/", whoami);

        await provider.RotateAsync();
        var after = await provider.SignInAsync("bob", Cancellation);
        await AssertEachNodeAcceptsAsync(after);

        provider.Kill();
        await TestCluster.KillAsync(cluster.Nodes);
        await cluster.StartAllAsync();
        await AssertEachNodeAcceptsAsync(before);
        await AssertEachNodeAcceptsAsync(after);
        var unknown = new TestKey("key-3").Sign(
            $$"""{"iss":"{{provider.Url}}","aud":"raft","sub":"bob","exp":4102444800}"""
        );
        Assert.Equal("not-caught-up", (await SendAsync(cluster.Nodes[0], unknown, "GET /v1/whoami")).Code);

        var shown = (await cluster.RaftctlAsync(Admin, "issuer", "show", "shop")).Succeeds().Out;
        file = cluster.WriteFile(
            "shop.json",
            TestKey.Patched(JsonNode.Parse(shown)!.AsObject(), "{'deny':['bob']}").ToJsonString()
        );
        (await cluster.RaftctlAsync(Admin, "issuer", "create", "shop", "--file", file)).Succeeds();
        Assert.Contains("denies", (await cluster.RaftctlAsync(after, "get", "bob/n1")).Error, StringComparison.Ordinal);
        Assert.Matches("key-1 key-2.*can't be fetched", (await cluster.RaftctlAsync(Admin, "issuer", "list")).Out);
        (await cluster.RaftctlAsync(Admin, "issuer", "delete", "shop")).Succeeds();

        async Task AssertEachNodeAcceptsAsync(string jwt)
        {
            foreach (var node in cluster.Nodes)
            {
                using var bob = new RaftClusterClient(
                    cluster.Options with
                    {
                        Endpoints = [node.Settings.Http],
                        Token = jwt,
                    }
                );
                await bob.PutAsync($"bob/{node.Id}", "1"u8.ToArray(), cancellation: Cancellation);
                Assert.Equal("forbidden", (await SendAsync(node, jwt, "GET /v1/kv/ada/1")).Code);
            }
        }
    }

    /// <summary>ueberdosis/hocuspocus#566 and #676</summary>
    [Fact]
    public async Task Replicas_with_jwts_of_five_seconds_lose_no_write_in_a_failover()
    {
        using var provider = await OidcProvider.StartAsync();
        await using var cluster = await StartAsync(3);
        using var admin = new RaftClusterClient(cluster.Options with { Token = Admin });
        var rule = new IssuerRule(TokenRole.Write, ["tasks/{sub}/"]);
        await admin.Issuers.DefineAsync(
            "shop",
            new IssuerDefinition(provider.Url, "raft") { Rules = [rule] },
            Cancellation
        );
        Assert.Null((await SendAsync(cluster.Nodes[0], Admin, $"PUT /v1/tables/tasks {Device.Definition()}")).Code);
        using var ada = new RaftClusterClient(
            cluster.Options with
            {
                RenewToken = async (_, cancellation) => await provider.SignInAsync("ada", cancellation),
            }
        );
        await using var phone = await OpenAsync("phone.db");
        await using var laptop = await OpenAsync("laptop.db");
        var written = 0;

        await WriteUntilAJwtHasExpiredAsync();
        var leader = (await admin.GetStatusAsync(Cancellation)).Leader!.Id;
        await cluster.Nodes.Single(node => node.Id == leader).KillAsync();
        await WriteUntilAJwtHasExpiredAsync();

        // Nobody calls SyncAsync, so this needs the uploads and the feed to continue by themselves.
        var tasks = laptop.Table("tasks", DeviceJson.Default.Job);
        await Eventually.HoldsAsync(
            "the other replica has every write",
            async () => await tasks.ListAsync(Cancellation).CountAsync(Cancellation) == written
        );
        Assert.Empty(await phone.RefusedAsync(Cancellation));

        Task<LocalReplica> OpenAsync(string name) =>
            LocalReplica.OpenAsync(cluster.Folder.Sub(name), ada, new() { Scopes = ["tasks/ada/"] }, Cancellation);

        async Task WriteUntilAJwtHasExpiredAsync()
        {
            var jwt = await provider.SignInAsync("ada", Cancellation);
            await Eventually.HoldsAsync(
                "a JWT has expired",
                async () =>
                {
                    var table = phone.Table("tasks", DeviceJson.Default.Job);
                    await table.InsertAsync($"ada/{written++}", new Job("Tea"), Cancellation);
                    var node = cluster.Nodes.First(node => node.IsUp);
                    return (await SendAsync(node, jwt, "GET /v1/whoami")).Code == "unauthenticated";
                }
            );
        }
    }
}
