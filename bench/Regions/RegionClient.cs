using System.Net;
using System.Text;
using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Regions;

/// <summary>How fresh a read must be.</summary>
internal enum Freshness
{
    Local,

    /// <summary>It sees the client's own write. etcd applies a write at the asked node before it responds.</summary>
    Session,
    Linearizable,
}

/// <summary>The same calls to either product: over HTTP, and to etcd through its JSON gateway.</summary>
internal sealed class RegionClient(IFailoverServers servers, CancellationToken stop) : IDisposable
{
    private const string SessionHeader = "Raft-Session";

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    /// <summary>Writes a row.</summary>
    /// <returns>The session token; null for etcd.</returns>
    /// <exception cref="HttpRequestException">It failed.</exception>
    public async Task<string?> WriteAsync(int node, string key, byte[] value)
    {
        using var request =
            servers is EtcdServers
                ? ToEtcd(node, "put", key, $"\"value\":\"{Convert.ToBase64String(value)}\"")
                : new HttpRequestMessage(HttpMethod.Put, RowAt(node, key)) { Content = new ByteArrayContent(value) };
        using var response = await _http.SendAsync(request, stop);
        response.EnsureSuccessStatusCode();
        return response.Headers.TryGetValues(SessionHeader, out var tokens) ? tokens.First() : null;
    }

    /// <summary>Whether a node has a row.</summary>
    /// <exception cref="HttpRequestException">It failed.</exception>
    public async Task<bool> HasAsync(int node, string key, Freshness freshness, string? session = null)
    {
        var isSerializable = freshness == Freshness.Linearizable ? "false" : "true";
        using var request =
            servers is EtcdServers
                ? ToEtcd(node, "range", key, $"\"serializable\":{isSerializable}")
                : new HttpRequestMessage(HttpMethod.Get, RowAt(node, key));
        request.Headers.Add("Raft-Consistency", freshness.ToString().ToLowerInvariant());
        if (session is not null)
        {
            request.Headers.Add(SessionHeader, session);
        }

        using var response = await _http.SendAsync(request, stop);
        if (response.StatusCode == HttpStatusCode.NotFound)
        {
            return false;
        }

        var text = await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync(stop);
        return servers is not EtcdServers || text.Contains("\"kvs\"", StringComparison.Ordinal);
    }

    /// <inheritdoc/>
    public void Dispose() => _http.Dispose();

    private Uri RowAt(int node, string key) => new($"http://{servers.Nodes[node]}/v1/kv/{key}");

    private HttpRequestMessage ToEtcd(int node, string method, string key, string more) =>
        new(HttpMethod.Post, new Uri($"http://{servers.Nodes[node]}/v3/kv/{method}"))
        {
            Content = new StringContent(
                $"{{\"key\":\"{Convert.ToBase64String(Encoding.ASCII.GetBytes(key))}\",{more}}}"
            ),
        };
}
