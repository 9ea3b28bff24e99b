using System.Diagnostics;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json;

namespace RaftCluster.Browser;

/// <content>A cluster with TLS and tokens, as in production. <c>raftctl up</c> has no TLS, so this starts it.</content>
internal sealed partial class Stage
{
    /// <summary>The token of the administrators' file. The stage's own requests carry it.</summary>
    public const string AdminToken = "the-token-of-those-who-run-it";

    private readonly List<Process> _secureNodes = [];

    /// <summary>Starts such a cluster, whose webhooks may call this machine, and a browser without a token.</summary>
    public static async Task<Stage> SecureAsync(int nodes = 1, int width = 1280)
    {
        var stage = new Stage();
        try
        {
            await stage.StartSecureAsync(nodes);
            await stage.BrowseAsync(
                new()
                {
                    // The browser does not know the stage's CA, like that of a user who has accepted its warning.
                    IgnoreHTTPSErrors = true,
                    ViewportSize = new() { Width = width, Height = 900 },
                }
            );
            return stage;
        }
        catch
        {
            await stage.DisposeAsync();
            throw;
        }
    }

    /// <summary>Creates a token, and returns its secret.</summary>
    public async Task<string> MakeTokenAsync(string name, string json)
    {
        using var body = new StringContent(json, null, "application/json");
        using var answer = await _http.PutAsync($"{Leader.Url}/v1/tokens/{name}", body, Cancellation);
        answer.EnsureSuccessStatusCode();
        var made = JsonElement.Parse(await answer.Content.ReadAsStringAsync(Cancellation));
        return made.GetProperty("token").GetString()!;
    }

    /// <summary>Types a token into the dialog that asks for one.</summary>
    public async Task EnterTokenAsync(string token)
    {
        await Page.Locator("#new-token").FillAsync(token);
        await Page.Locator("#new-token").PressAsync("Enter");
    }

    /// <summary>Opens a view in a tab that has no token yet, and signs in.</summary>
    public async Task SignInAsync(string token, string view = "", StagedNode? node = null)
    {
        await ShowAsync(node ?? Leader, view);
        await EnterTokenAsync(token);
        await Assertions.Expect(Page.Locator("#token")).ToContainTextAsync("Signed in as");
    }

    private async Task StartSecureAsync(int count)
    {
        var (certificates, tokens) = (Path.Combine(_folder, "certs"), Path.Combine(_folder, "token"));
        var ca = Path.Combine(certificates, "ca.crt");
        await File.WriteAllTextAsync(tokens, AdminToken, Cancellation);
        Assert.Equal(0, (await RaftctlAsync("cert", "ca", "--folder", certificates)).Code);
        var port = FreePorts.FindRow(2 * count);
        var members = Enumerable
            .Range(0, count)
            .Select(at =>
                (Id: $"n{at + 1}", Url: $"https://127.0.0.1:{port + at}", Peer: $"127.0.0.1:{port + count + at}")
            )
            .ToList();
        foreach (var (id, url, peer) in members)
        {
            Assert.Equal(0, (await RaftctlAsync("cert", "node", id, "127.0.0.1", "--folder", certificates)).Code);
            (string Name, string Value)[] options =
            [
                ("--node", id),
                ("--data", Path.Combine(_folder, id)),
                ("--http", url),
                ("--peer", peer),
                ("--members", string.Join(',', members.Select(static one => $"{one.Id}={one.Url}/{one.Peer}"))),
                ("--tls-cert", Path.Combine(certificates, $"{id}.crt")),
                ("--tls-key", Path.Combine(certificates, $"{id}.key")),
                ("--tls-ca", ca),
                ("--admin-token-file", tokens),
                ("--webhook-allow", "127.0.0.1"),
                ("--election-timeout", "5s"),
            ];
            var args = options.SelectMany(static option => (string[])[option.Name, option.Value]);
            var process = Process.Start(Program("src/Node", "raftcluster-node", args))!;
            _secureNodes.Add(process);
            Nodes = [.. Nodes, new StagedNode(id, url, process.Id)];
        }

        var trust = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        trust.CustomTrustStore.ImportFromPemFile(ca);
        _http.Dispose();
        _http = new HttpClient(new SocketsHttpHandler { SslOptions = { CertificateChainPolicy = trust } });
        _http.DefaultRequestHeaders.Authorization = new("Bearer", AdminToken);
        Leader = await Eventually.HasAsync("a leader, and every node ready", FindLeaderAsync);
    }

    private async Task<StagedNode?> FindLeaderAsync()
    {
        Assert.DoesNotContain(_secureNodes, static process => process.HasExited);
        StagedNode? leader = null;
        try
        {
            foreach (var node in Nodes)
            {
                _ = await _http.GetStringAsync($"{node.Url}/readyz", Cancellation);
                var view = JsonElement.Parse(await _http.GetStringAsync($"{node.Url}/v1/cluster", Cancellation));
                leader = view.GetProperty("role").GetString() == "leader" ? node : leader;
            }

            return leader;
        }
        catch (HttpRequestException)
        {
            // A node does not listen yet, or is not ready.
            return null;
        }
    }

    private async Task EndSecureNodesAsync()
    {
        foreach (var process in _secureNodes)
        {
            process.Kill();
            await process.WaitForExitAsync(CancellationToken.None);
            process.Dispose();
        }
    }
}
