using System.Net.Sockets;
using System.Text;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Whoever opens connections and says nothing keeps nobody else from a node.</summary>
public sealed class ConnectionTests
{
    [Theory]
    [InlineData("Content-Length: 100000\r\n\r\nabc")]
    [InlineData("Transfer-Encoding: chunked\r\n\r\nffff\r\nabc")]
    public async Task Clients_that_leave_within_a_body_cause_no_warning(string rest)
    {
        var token = TestContext.Current.CancellationToken;
        await using var node = await TestNode.LeaderAsync();
        var head = $"PUT /v1/kv/a HTTP/1.1\r\nHost: {node.Self.Url.Authority}\r\nExpect: 100-continue\r\n";
        for (var at = 0; at < 20; at++)
        {
            using var client = new TcpClient { LingerState = new LingerOption(enable: at % 2 == 0, seconds: 0) };
            await client.ConnectAsync(node.Self.Url.Host, node.Self.Url.Port, token);
            await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(head + rest[..^3]), token);
            await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(rest[^3..]), token);
            _ = await client.GetStream().ReadAsync(new byte[100], token);
        }

        await node.StopGentlyAsync(token);
        Assert.DoesNotContain(node.Logged.Lines, line => line.Contains("ended abnormally", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Silent_connections_are_closed_for_those_who_ask()
    {
        await using var node = await TestNode.LeaderAsync(options => options with { MaxConnections = 4 });

        // An idle connection of the test's own client could be closed just as its next request is sent.
        const string Close = "Connection: close";
        await node.SendAsync("PUT", "/v1/kv/a", "1", Close);
        var silent = new List<TcpClient>();
        for (var at = 0; at < 12; at++)
        {
            var client = new TcpClient();
            await client.ConnectAsync(node.Self.Url.Host, node.Self.Url.Port, TestContext.Current.CancellationToken);
            silent.Add(client);
        }

        // The first ones are reset, and new ones are served.
        await Assert.ThrowsAnyAsync<IOException>(() =>
            silent[0].GetStream().ReadExactlyAsync(new byte[1], TestContext.Current.CancellationToken).AsTask()
        );
        Assert.Equal("1", (await node.GetAsync("/v1/kv/a", Close)).Text);
        using var late = new TcpClient();
        await late.ConnectAsync(node.Self.Url.Host, node.Self.Url.Port, TestContext.Current.CancellationToken);
        await late.GetStream()
            .WriteAsync(
                Encoding.ASCII.GetBytes($"GET /livez HTTP/1.1\r\nHost: {node.Self.Url.Authority}\r\n\r\n"),
                TestContext.Current.CancellationToken
            );
        var answer = new byte[12];
        await late.GetStream().ReadExactlyAsync(answer, TestContext.Current.CancellationToken);
        Assert.Equal("HTTP/1.1 200", Encoding.ASCII.GetString(answer));

        var metrics = (await node.GetAsync("/metrics")).Text;
        Assert.Contains("raftcluster_connections_limit{port=\"http\"} 4\n", metrics, StringComparison.Ordinal);
        silent.ForEach(client => client.Dispose());
    }
}
