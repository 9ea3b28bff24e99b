using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;

namespace RaftCluster.Chaos.Drills;

/// <summary>Knows who may use the cluster, and who must stay out.</summary>
internal sealed class Access(Drill drill) : IDisposable
{
    /// <summary>The operator's copy of the administrators' token.</summary>
    public const string AdminFile = "admin-token";

    /// <summary>The CAs that the operator trusts.</summary>
    public const string CaFile = "certs/ca.crt";

    /// <summary>The name of a created token with the role <c>admin</c>. A read replica accepts no other.</summary>
    public const string OperatorToken = "operator";

    /// <summary>The name of the token with which read replicas join.</summary>
    public const string ReplicaToken = "replicas";

    /// <summary>The options with which <c>raftctl</c> can ask every node, even on a busy machine.</summary>
    public const string AsOperator = $"--token-file {OperatorToken}-token --timeout 1m";

    public const string Issuer = "/v1/issuers/shop";

    private readonly ECDsa _signingKey = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    private readonly List<string> _denied = [];

    /// <summary>The tokens and JWTs that every node must accept, by name.</summary>
    public Dictionary<string, string> Valid { get; } = [];

    /// <summary>Those that every node must reject, and what each was.</summary>
    public List<(string Name, string Secret)> Barred { get; } = [];

    public string AdminToken =>
        drill.Operator.Read(AdminFile).Split('\n').First(line => line is [not '#', ..]).Split(' ')[0];

    public string TokenFor(Host host) => host.Role == HostRole.Replica ? Valid[OperatorToken] : AdminToken;

    /// <summary>Creates a token, or gives it a new secret. The operator keeps it in the file <c>NAME-token</c>.</summary>
    /// <returns>The secret.</returns>
    public async Task<string> CreateAsync(string name, string role)
    {
        Reply? made = null;
        await drill.UntilAsync(
            $"the token {name} is created",
            async () =>
            {
                _ = await drill.Api.SendAsync(drill.AnyVoter, "DELETE", $"/v1/tokens/{name}");
                made = await drill.Api.SendAsync(
                    drill.AnyVoter,
                    "PUT",
                    $"/v1/tokens/{name}",
                    $$"""{"role":"{{role}}"}"""
                );
                return made.Problem;
            }
        );
        Bar(name);
        Valid[name] = made!.Json.GetProperty("token").GetString()!;
        drill.Operator.Write($"{name}-token", Valid[name]);
        return Valid[name];
    }

    public async Task RevokeAsync(string name)
    {
        await drill.UntilAsync(
            $"the token {name} is revoked",
            async () =>
                await drill.Api.SendAsync(drill.AnyVoter, "DELETE", $"/v1/tokens/{name}") is { Status: not 404 } reply
                    ? reply.Problem
                    : null
        );
        Bar(name);
    }

    /// <summary>Notes that a token must no longer work: a command has revoked it, or a restore went back before it.</summary>
    public void Bar(string name)
    {
        if (Valid.Remove(name, out var secret))
        {
            Barred.Add((name, secret));
        }
    }

    /// <summary>Makes a JWT of the cluster's issuer, <c>shop</c>.</summary>
    public string SignIn(string subject)
    {
        var expires = DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeSeconds();
        var signed =
            Encode("""{"alg":"ES256","kid":"1"}""")
            + "."
            + Encode($$"""{"iss":"https://id.example","aud":"raft","sub":"{{subject}}","exp":{{expires}}}""");
        var signature = _signingKey.SignData(Encoding.ASCII.GetBytes(signed), HashAlgorithmName.SHA256);
        return Valid[$"shop:{subject}"] = $"{signed}.{Base64Url.EncodeToString(signature)}";

        static string Encode(string json) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(json));
    }

    /// <summary>Defines the issuer, with one more subject that it denies.</summary>
    public Task DenyAsync(string subject) => drill.Api.RequireAsync("PUT", Issuer, Deny(subject));

    /// <summary>Notes that a subject must stay out, and returns the issuer's definition that denies it.</summary>
    public string Deny(string subject)
    {
        _denied.Add($"\"{subject}\"");
        Bar($"shop:{subject}");
        var point = _signingKey.ExportParameters(includePrivateParameters: false).Q;
        var (x, y) = (Base64Url.EncodeToString(point.X), Base64Url.EncodeToString(point.Y));
        var denied = string.Join(',', _denied);
        return $$$"""
            {"issuer":"https://id.example","audience":"raft","rules":[{"role":"write"}],"deny":[{{{denied}}}],
             "keys":{"keys":[{"kty":"EC","crv":"P-256","kid":"1","x":"{{{x}}}","y":"{{{y}}}"}]}}
            """;
    }

    /// <summary>Gives a host a new certificate for its name and address, the CAs, and its token file.</summary>
    public Task ProvisionAsync(Host host) => ProvisionAsync(host, $"{host.Id}.example.com");

    /// <summary>The same, with the further names by which clients reach it.</summary>
    public async Task ProvisionAsync(Host host, string names)
    {
        var (desk, issued) = (drill.Operator, $"certs/{host.Id}");
        Array.ForEach([$"{issued}.crt", $"{issued}.key"], file => File.Delete(desk.PathOf(file)));
        var issue = drill.Page("security.md#in-five-commands")["raftctl cert node"];
        _ = await desk.RunAsync(issue.For(("n1", host)).Replace(("raft1.example.com", names)));
        host.Write("/etc/raftcluster/node.crt", desk.Read($"{issued}.crt"));
        host.Write("/etc/raftcluster/node.key", desk.Read($"{issued}.key"));
        host.Write("/etc/raftcluster/ca.crt", desk.Read(CaFile));
        if (host.Role == HostRole.Replica)
        {
            host.Write("/etc/raftcluster/join-token", Valid[ReplicaToken]);
        }
        else
        {
            host.Write("/etc/raftcluster/admin-token", desk.Read(AdminFile));
        }
    }

    /// <summary>Fails if a node lets a caller in without TLS or without a token. The node need not be ready.</summary>
    public async Task CheckStrangersAsync(Host host)
    {
        foreach (var url in (string[])[$"http://{host.Address}:8001", host.Url])
        {
            var read = await drill.Api.SendAsAsync(token: null, "GET", $"{url}/v1/kv?consistency=local");
            var made = await drill.Api.SendAsAsync(
                token: null,
                "PUT",
                $"{url}/v1/tokens/stranger",
                """{"role":"admin"}"""
            );
            DrillException.ThrowUnless(
                !read.IsOk && !made.IsOk,
                $"{host} lets a caller without a token in at {url}: a read got {read.Status}, and a new token {made.Status}"
            );
        }
    }

    /// <summary>Checks every known token at a node that has caught up.</summary>
    public async Task CheckAsync(Host host)
    {
        await CheckStrangersAsync(host);
        foreach (
            var (name, secret) in Barred.Select(each => (each.Name, (string?)each.Secret)).Append(("nobody", null))
        )
        {
            foreach (var path in (string[])["/v1/kv?consistency=local", $"/v1/tables/{Ledger.Leaderless}/rows?r=1"])
            {
                await drill.UntilAsync(
                    $"{host} rejects {name} with 401",
                    async () =>
                    {
                        var reply = await drill.Api.SendAsAsync(secret, "GET", host.Url + path);
                        DrillException.ThrowUnless(!reply.IsOk, $"{host} lets the revoked {name} read {path}");
                        return reply.Status == 401 ? null : reply.ToString();
                    }
                );
            }
        }

        foreach (var (name, secret) in Valid)
        {
            await drill.UntilAsync(
                $"{host} accepts {name}",
                async () => (await drill.Api.SendAsAsync(secret, "GET", $"{host.Url}/v1/whoami")).Problem
            );
        }
    }

    public void Dispose() => _signingKey.Dispose();
}
