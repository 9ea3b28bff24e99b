using System.Security.Cryptography;

namespace RaftCluster.Chaos.Drills;

/// <summary>
/// The site <c>us</c>: one node with a CA of its own, which shares a table with the drill's cluster, <c>eu</c>. It has
/// every row of that table before a procedure begins, so not even a restore may lose one.
/// </summary>
internal sealed class OtherSite(Drill drill)
{
    public const string Table = "profiles";

    /// <summary>The operator's copy of its CA.</summary>
    public const string CaFile = "us-ca.pem";

    private const string TokensFile = "/etc/raftcluster/site-tokens";
    private const string TrustedFile = "/etc/raftcluster/site-ca.crt";

    private readonly Host _host = new(drill, 200, "us1", HostRole.Workstation, "a") { Release = drill.Current };
    private readonly string _adminToken = RandomNumberGenerator.GetHexString(64);
    private readonly HashSet<string> _keys = [];
    private string _tokens = "";
    private string? _incarnation;

    /// <summary>Starts its node, and creates the token with which <c>eu</c> fetches from it.</summary>
    public async Task StartAsync()
    {
        Sandbox.CreateDirectory(_host.PathOf("tmp"));
        _ = await _host.RunAsync($"raftctl cert ca && raftctl cert node {_host.Id} {_host.Address}");
        drill.Operator.Write(CaFile, _host.Read("certs/ca.crt"));
        drill.Operator.Write("us-admin.token", _adminToken);
        _host.Write("admin-token", _adminToken);
        _host.Write(TokensFile, "");
        TrustCluster();
        _host.Start(
            new ShellCommand(
                $"raftcluster-node --node {_host.Id} --data data --http {_host.Url} --peer {_host.Peer} --site us "
                    + $"--profile production --tls-cert certs/{_host.Id}.crt --tls-key certs/{_host.Id}.key "
                    + $"--tls-ca certs/ca.crt --admin-token-file admin-token --site-tokens {TokensFile} --site-ca {TrustedFile}"
            )
        );
        var made = await RequireAsync("PUT", "/v1/tokens/eu", """{"role":"site"}""");
        _tokens = $"us {made.Json.GetProperty("token")}\n";
    }

    /// <summary>Gives a host of <c>eu</c> what it needs to reach this site.</summary>
    public void Provision(Host host)
    {
        host.Write(TokensFile, _tokens);
        host.Write(TrustedFile, drill.Operator.Read(CaFile));
        (host.Settings["site"], host.Settings["site-tokens"], host.Settings["site-ca"]) = (
            "eu",
            TokensFile,
            TrustedFile
        );
    }

    /// <summary>Gives it the CAs that the operator has now, as any other client gets them.</summary>
    public void TrustCluster() => _host.Write(TrustedFile, drill.Operator.Read(Access.CaFile));

    public async Task ShareAsync()
    {
        _host.Write(TokensFile, $"eu {await drill.Access.CreateAsync("us", "site")}\n");
        await LinkAsync();
        _ = await drill.Api.RequireAsync("POST", $"/v1/tables/{Table}/ensure", """{"sites":["eu","us"]}""");
        await CheckAsync();
    }

    /// <summary>Links the sites, or tells this one where the cluster is now.</summary>
    public async Task LinkAsync()
    {
        var add = drill.Page("../replicate/sites.md#security")["raftctl site add"];
        await drill.Operator.RepeatAsync(add.Replace(("https://us1:8001", _host.Url)));
        _incarnation = await IncarnationAsync();
    }

    /// <summary>Writes at both sites, and waits until both have all rows. It first confirms a restored cluster.</summary>
    public async Task CheckAsync()
    {
        if (await IncarnationAsync() != _incarnation)
        {
            _ = drill.Page("../replicate/site-recovery.md#a-restored-site")["raftctl site add"];
            await LinkAsync();
        }

        var (rows, ours, theirs) = ($"/v1/tables/{Table}/rows", $"eu{_keys.Count}", $"us{_keys.Count}");
        _ = await drill.Api.RequireAsync("PUT", $"{rows}/{ours}", "{}");
        _ = await RequireAsync("PUT", $"{rows}/{theirs}", "{}");
        _keys.UnionWith([ours, theirs]);
        await drill.UntilAsync(
            $"eu has all rows of {Table}",
            async () => Lack(await drill.Api.GetAsync(drill.AnyVoter, rows))
        );
        await drill.UntilAsync($"us has all rows of {Table}", async () => Lack(await RequireAsync("GET", rows)));
    }

    private string? Lack(Reply list) =>
        list.IsOk
        && _keys.SetEquals(list.Json.GetProperty("items").EnumerateArray().Select(row => $"{row.GetProperty("key")}"))
            ? null
            : list.ToString();

    private async Task<string?> IncarnationAsync() =>
        (await drill.Api.RequireAsync("GET", "/v1/node")).Json.GetProperty("incarnation").GetString();

    private async Task<Reply> RequireAsync(string method, string path, string? json = null)
    {
        Reply? reply = null;
        await drill.UntilAsync(
            $"{method} {path} succeeds at us",
            async () => (reply = await drill.Api.SendAsAsync(_adminToken, method, _host.Url + path, json)).Problem
        );
        return reply!;
    }
}
