using System.Net.WebSockets;
using System.Text;
using RaftCluster.Client;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Tests.EndToEnd.Cluster;
using RaftCluster.Tests.EndToEnd.Etcd;
using RaftCluster.Tests.Node.Features.Etcd;
using EtcdRequests = RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.EndToEnd.Proxies;

/// <summary>Every kind of call passes the proxies as the manual configures them.</summary>
[Long]
public sealed class ProxyTests(SharedCluster shared) : SharedClusterTests(shared)
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("nginx")]
    [InlineData("haproxy")]
    public async Task Both_apis_work_behind_the_configuration_of_the_manual(string name)
    {
        Tool.Require($"/usr/sbin/{name}", $"{name}, as .ci/etcd installs it");
        using var proxy = new Proxy(name, Cluster);
        using var handler = proxy.NewHandler();
        using var http = new HttpClient(handler, disposeHandler: false) { BaseAddress = proxy.Url };
        using var client = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [proxy.Url],
                Authorities = [proxy.Certificate],
                FollowLeader = false,
                Patience = Eventually.Limit,
            }
        );
        await proxy.ReadyAsync(http);

        await UseLocksAsync(http, name);
        await FollowOneWriteAsync(proxy, http, client, name);
        await ReadBesideSilentNodeAsync(client, name);
    }

    private static async Task UseLocksAsync(HttpClient http, string name)
    {
        using var first = await http.PutAsync(
            new Uri($"/v1/locks/{name}?ttl=1m&owner=a", UriKind.Relative),
            null,
            Stop
        );
        using var second = await http.PutAsync(
            new Uri($"/v1/locks/{name}?ttl=1m&owner=b", UriKind.Relative),
            null,
            Stop
        );
        Assert.Equal((true, 409), (first.IsSuccessStatusCode, (int)second.StatusCode));

        var request = new LockRequest { Name = EtcdRequests.Text($"lock-{name}") };
        var held = await new EtcdClient(http).CallAsync<LockResponse>("/v3lockpb.Lock/Lock", request);
        Assert.StartsWith($"lock-{name}/", held.Key.ToStringUtf8(), StringComparison.Ordinal);
    }

    /// <summary>A feed and three kinds of watches stay open, and get a write of 1 MB that follows.</summary>
    private static async Task FollowOneWriteAsync(Proxy proxy, HttpClient http, RaftClusterClient client, string key)
    {
        var encodedKey = Convert.ToBase64String(Encoding.UTF8.GetBytes(key));
        var create = $$$"""{"create_request":{"key":"{{{encodedKey}}}"}}""";
        var etcd = new EtcdClient(http);
        await using var watch = await etcd.WatchAsync(new WatchCreateRequest { Key = EtcdRequests.Text(key) });
        using var feed = await OpenAsync(http, HttpMethod.Get, $"/v1/changes?prefix={key}&from=0", body: null);
        using var gateway = await OpenAsync(http, HttpMethod.Post, "/v3/watch", create);
        Assert.Contains("created", await gateway.ReadLineAsync(Stop), StringComparison.Ordinal);
        using var socket = new ClientWebSocket();
        using var invoker = new HttpMessageInvoker(proxy.NewHandler());
        await socket.ConnectAsync(new Uri($"wss://{proxy.Url.Authority}/v3/watch"), invoker, Stop);
        await socket.SendAsync(Encoding.UTF8.GetBytes(create), WebSocketMessageType.Text, endOfMessage: true, Stop);
        Assert.Contains("created", await ReceiveAsync(socket), StringComparison.Ordinal);

        await etcd.CallAsync<PutResponse>("KV/Put", EtcdRequests.Put(key, 1_000_000));

        Assert.Equal(1_000_000, Assert.Single((await watch.ReadAsync<WatchResponse>()).Events).Kv.Value.Length);
        Assert.Contains(encodedKey, await gateway.ReadLineAsync(Stop), StringComparison.Ordinal);
        Assert.Contains(encodedKey, await ReceiveAsync(socket), StringComparison.Ordinal);
        string? line;
        do
        {
            line = await feed.ReadLineAsync(Stop);
            Assert.NotNull(line);
        } while (!line.Contains("vvvv", StringComparison.Ordinal));

        Assert.NotNull((await client.GetAsync(key, cancellation: Stop)).Row);
    }

    /// <summary>The proxy sends a third of the traffic to the paused node, and would wait there for an hour.</summary>
    private async Task ReadBesideSilentNodeAsync(RaftClusterClient client, string key)
    {
        var follower = Cluster.Others(await Cluster.LeaderAsync()).First();
        follower.Pause();
        try
        {
            for (var reads = 0; reads < 3; reads++)
            {
                Assert.NotNull((await client.GetAsync(key, cancellation: Stop)).Row);
            }
        }
        finally
        {
            follower.Resume();
        }

        await Cluster.ReadyAsync();
    }

    private static async Task<StreamReader> OpenAsync(HttpClient http, HttpMethod verb, string target, string? body)
    {
        using var request = new HttpRequestMessage(verb, target)
        {
            Content = body is null ? null : new StringContent(body),
        };
        var response = await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, Stop);
        return new StreamReader(await response.EnsureSuccessStatusCode().Content.ReadAsStreamAsync(Stop));
    }

    private static async Task<string> ReceiveAsync(ClientWebSocket socket)
    {
        var buffer = new byte[2 << 20];
        var length = 0;
        ValueWebSocketReceiveResult part;
        do
        {
            part = await socket.ReceiveAsync(buffer.AsMemory(length), Stop);
            length += part.Count;
        } while (!part.EndOfMessage);

        return Encoding.UTF8.GetString(buffer, 0, length);
    }
}
