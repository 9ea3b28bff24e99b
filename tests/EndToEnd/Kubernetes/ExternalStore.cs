using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Kubernetes;

/// <summary>Three nodes with kubeadm's certificates, as docs/operate/kubernetes.md sets them up.</summary>
internal sealed class ExternalStore : IAsyncDisposable
{
    private readonly Kubeadm _pki;
    private readonly HttpClient _http;
    private readonly NodeProcess[] _nodes;

    /// <summary>Starts them.</summary>
    public ExternalStore(Kubeadm pki, string folder)
    {
        _pki = pki;
        var handler = ControlPlane.Trusting(pki.Authority);
        handler.SslOptions.ClientCertificateContext = SslStreamCertificateContext.Create(
            X509Certificate2.CreateFromPemFile($"{pki.Client}.crt", $"{pki.Client}.key"),
            additionalCertificates: null,
            offline: true
        );
        _http = new HttpClient(handler);
        string[] options =
        [
            "--tls-cert",
            $"{pki.Server}.crt",
            "--tls-key",
            $"{pki.Server}.key",
            "--tls-ca",
            pki.Authority,
            "--tls-client-ca",
            pki.Authority,
            "--tls-client-required",
        ];
        var all = Enumerable
            .Range(1, 3)
            .Select(number => TestCluster.NewSettings($"n{number}", $"{folder}/n{number}", options))
            .Select(plain => plain with { Http = new Uri($"https://{plain.Http.Authority}") })
            .ToList();
        var members = string.Join(',', all.Select(node => $"{node.Id}={node.Url}/{node.Peer}"));
        _nodes = [.. all.Select(node => new NodeProcess(node with { Members = members }))];
        Array.ForEach(_nodes, node => node.Start());
    }

    /// <summary>The nodes.</summary>
    public IReadOnlyList<NodeProcess> Nodes => _nodes;

    /// <summary>Their addresses, with commas between them.</summary>
    public string Endpoints => string.Join(',', _nodes.Select(node => node.Settings.Url));

    /// <summary>The options by which raftctl reaches them.</summary>
    public string[] Login =>
        ["--ca", _pki.Authority, "--cert", $"{_pki.Client}.crt", "--cert-key", $"{_pki.Client}.key", "--timeout", "2m"];

    /// <summary>Waits until all three are healthy voters.</summary>
    public Task ReadyAsync() =>
        Eventually.HoldsAsync(
            "three voters are healthy",
            async () =>
                (
                    await Task.WhenAll(
                        _nodes.Select(async node =>
                            await AskAsync(node, "/health") is not null
                            && await AskAsync(node, "/readyz/non_learner") is not null
                        )
                    )
                ).All(isWell => isWell),
            () => string.Join('\n', _nodes.Select(node => node.Log.Tail(20)))
        );

    /// <summary>Lists the members as etcd's clients see them.</summary>
    public async Task<JsonArray> MembersAsync() =>
        JsonNode.Parse((await AskAsync(_nodes[0], "/v3/cluster/member/list", "{}"))!)!["members"]!.AsArray();

    /// <summary>Finds the leader.</summary>
    public async Task<NodeProcess> LeaderAsync()
    {
        NodeProcess? leader = null;
        await Eventually.HoldsAsync(
            "a node leads",
            async () =>
            {
                foreach (var node in _nodes)
                {
                    var status = JsonNode.Parse(await AskAsync(node, "/v3/maintenance/status", "{}") ?? "{}")!;
                    leader =
                        (string?)status["leader"] is { } id && id == (string?)status["header"]!["member_id"]
                            ? node
                            : leader;
                }

                return leader is not null;
            }
        );
        return leader!;
    }

    /// <summary>Kills all nodes, and makes a new cluster of a backup at the same addresses.</summary>
    public async Task RestoreAsync(string backup)
    {
        await TestCluster.KillAsync(_nodes);
        var first = _nodes[0].Settings;
        _ = (
            await RaftctlRun.OfAsync(
                _nodes,
                "backup",
                "restore",
                backup,
                "--data",
                $"{first.Data}-restored",
                "--node",
                first.Id,
                "--http",
                first.Url,
                "--peer",
                first.Peer
            )
        ).Succeeds();
        for (var at = 0; at < _nodes.Length; at++)
        {
            var old = _nodes[at].Settings;
            await _nodes[at].DisposeAsync();
            _nodes[at] = new NodeProcess(
                old with
                {
                    Data = $"{old.Data}-restored",
                    Members = null,
                    Join = at == 0 ? null : first.Http,
                }
            );
            _nodes[at].Start();
        }

        await ReadyAsync();
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            await node.DisposeAsync();
        }

        _http.Dispose();
    }

    /// <returns>The body of a good answer; otherwise null.</returns>
    private async Task<string?> AskAsync(NodeProcess node, string path, string? body = null)
    {
        try
        {
            using var request = new HttpRequestMessage(
                body is null ? HttpMethod.Get : HttpMethod.Post,
                node.Settings.Url + path
            );
            request.Content = body is null ? null : new StringContent(body);
            using var answer = await _http.SendAsync(request);
            return answer.IsSuccessStatusCode ? await answer.Content.ReadAsStringAsync() : null;
        }
        catch (Exception away) when (away is HttpRequestException or IOException or TaskCanceledException)
        {
            return null;
        }
    }
}
