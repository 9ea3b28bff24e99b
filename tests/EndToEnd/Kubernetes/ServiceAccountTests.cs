using System.Text.Json.Nodes;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.EndToEnd.Security.SignInCluster;

namespace RaftCluster.Tests.EndToEnd.Kubernetes;

/// <summary>The service accounts of a real kube-apiserver sign in. <c>.ci/kubernetes</c> runs it.</summary>
[Long]
public sealed class ServiceAccountTests
{
    [Fact]
    public async Task Service_account_writes_the_keys_of_its_namespace()
    {
        var programs = Environment.GetEnvironmentVariable("RAFT_KUBERNETES");
        Assert.SkipWhen(string.IsNullOrEmpty(programs), "needs Kubernetes: .ci/kubernetes runs it");
        using var folder = new TemporaryFolder();
        await using var etcd = await RealEtcd.StartAsync(RealEtcd.Newest);
        await using var kube = new ControlPlane(programs, folder.Path);
        await using var cluster = await StartAsync(1);
        await kube.StartApiAsync($"--etcd-servers={etcd.Url}");
        await kube.ApplyAsync("/api/v1/namespaces/shop", "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}");
        await kube.ApplyAsync(
            "/api/v1/namespaces/shop/serviceaccounts/web",
            "{apiVersion: v1, kind: ServiceAccount, metadata: {name: web}}"
        );
        var jwt = await CreateTokenAsync(kube, "raft");

        await DefineAsync("keys", JsonNode.Parse((await kube.SendAsync(HttpMethod.Get, "/openid/v1/jwks")).Body));

        Assert.Equal("k8s:system:serviceaccount:shop:web", await GetAsync(jwt, "name"));
        Assert.Null((await SendAsync(cluster.Nodes[0], jwt, "PUT /v1/kv/shop/a 1")).Code);
        Assert.Equal("forbidden", (await SendAsync(cluster.Nodes[0], jwt, "PUT /v1/kv/default/a 1")).Code);
        Assert.Contains(
            "audience",
            await GetAsync(await CreateTokenAsync(kube, "other"), "detail"),
            StringComparison.Ordinal
        );

        // The nodes fetch without credentials, so the API server must show its keys to everybody.
        await kube.ApplyAsync(
            "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/public-keys",
            """
            apiVersion: rbac.authorization.k8s.io/v1
            kind: ClusterRoleBinding
            metadata: {name: public-keys}
            roleRef:
              apiGroup: rbac.authorization.k8s.io
              kind: ClusterRole
              name: "system:service-account-issuer-discovery"
            subjects: [{apiGroup: rbac.authorization.k8s.io, kind: Group, name: "system:unauthenticated"}]
            """
        );
        var keysUrl = $"{kube.Url}openid/v1/jwks";
        await kube.UntilAsync(
            "its certificate is not trusted without ca",
            async () => $"{(await DefineAsync("keysUrl", keysUrl))["error"]}".Contains("TLS", StringComparison.Ordinal)
        );
        var ca = await File.ReadAllTextAsync($"{folder.Path}/api.crt", TestContext.Current.CancellationToken);
        await kube.UntilAsync(
            "the keys are fetched",
            async () => (await DefineAsync("keysUrl", keysUrl, ca))["error"] is null
        );
        Assert.Null((await SendAsync(cluster.Nodes[0], jwt, "PUT /v1/kv/shop/a 2")).Code);

        async Task<string?> GetAsync(string token, string member) =>
            (await SendAsync(cluster.Nodes[0], token, "GET /v1/whoami")).Json.GetProperty(member).GetString();

        async Task<JsonNode> DefineAsync(string source, JsonNode? value, string? authority = null)
        {
            var issuer = new JsonObject
            {
                ["issuer"] = "https://127.0.0.1",
                ["audience"] = "raft",
                ["rules"] = JsonNode.Parse("""[{"role":"write","on":["kv/{/kubernetes.io/namespace}/"]}]"""),
                [source] = value,
            };
            if (authority is not null)
            {
                issuer["ca"] = authority;
            }

            var file = cluster.WriteFile("k8s.json", issuer.ToJsonString());
            var run = await cluster.RaftctlAsync(Admin, "issuer", "create", "k8s", "--file", file, "--json");
            return JsonNode.Parse(run.Succeeds().Out)!;
        }
    }

    /// <summary>Does what <c>kubectl create token web --audience AUDIENCE</c> does.</summary>
    private static async Task<string> CreateTokenAsync(ControlPlane kube, string audience)
    {
        var (status, body) = await kube.SendAsync(
            HttpMethod.Post,
            "/api/v1/namespaces/shop/serviceaccounts/web/token",
            $"{{apiVersion: authentication.k8s.io/v1, kind: TokenRequest, spec: {{audiences: [{audience}]}}}}"
        );
        Assert.True(status == 201, body);
        return (string)JsonNode.Parse(body)!["status"]!["token"]!;
    }
}
