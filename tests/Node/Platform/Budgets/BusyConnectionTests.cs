using System.Net.Sockets;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Platform.Budgets;

/// <summary>A caller that keeps short requests unfinished leaves connections to the others.</summary>
public sealed class BusyConnectionTests : IDisposable
{
    private const int Places = 64;
    private const string Admin = "Authorization: Bearer an-administrators-token-of-the-file";
    private const string Upgrade =
        "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
        + "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n";

    private readonly TemporaryFolder _folder = new();
    private readonly List<TcpClient> _slow = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _slow.ForEach(client => client.Dispose());
        _folder.Dispose();
    }

    [Fact]
    public void One_token_holds_nearly_all_sockets_and_new_clients_find_a_place()
    {
        var budgets = new NodeBudgets(MemoryPlan.OfProcess, files: 20_000, clientConnections: 10_000);

        var feeds = Fill(budgets.ClientSockets, "app");
        var busy = Enumerable.Range(0, 40).Sum(token => Fill(budgets.BusySockets, $"token{token}"));

        Assert.InRange(feeds, 8900, 10_000);
        Assert.InRange(feeds + busy + budgets.CrowdThreshold, feeds + 300, 9700);
    }

    [Fact]
    public void One_token_keeps_most_connections_busy_and_leaves_some_to_others()
    {
        var budgets = new NodeBudgets(MemoryPlan.OfProcess, files: 4096, clientConnections: 2048);
        var pool = budgets.BusySockets;

        var taken = Enumerable.Range(0, 7).Select(token => Fill(pool, $"token{token}")).ToList();

        Assert.InRange(taken[0], pool.Limit * 7 / 8, pool.Limit);
        Assert.DoesNotContain(0, taken);
    }

    [Theory]
    [InlineData(true, "POST /v1/txn", 39)]
    [InlineData(false, "POST /v3/auth/authenticate", 5)]
    [InlineData(false, "GET /v3/watch", 5)]
    [InlineData(false, "GET /v1/documents/notes/a", 5)]
    public async Task Unfinished_requests_take_only_their_callers_share(bool hasToken, string line, int share)
    {
        var file = Path.Combine(_folder.Path, "tokens");
        await File.WriteAllTextAsync(file, Admin.Split(' ')[^1], Cancellation);
        var security = new NodeSecurity(null, AdminTokens.Open(file, TimeProvider.System, NullLogger.Instance));
        await using var node = await TestNode.LeaderAsync(options =>
            options with
            {
                Security = security,
                MaxConnections = Places,
            }
        );
        var made = await node.SendAsync("PUT", "/v1/tokens/slow", """{"role":"read"}""", Admin);
        var token = hasToken ? $"Authorization: Bearer {made.Json.GetProperty("token").GetString()}\r\n" : "";
        var rest = line.StartsWith("GET", StringComparison.Ordinal)
            ? $"{Upgrade}\r\n"
            : $"Content-Type: application/json\r\nContent-Length: 8000\r\n\r\n{new string(' ', 7000)}";
        var request = $"{line} HTTP/1.1\r\nHost: {node.Self.Url.Authority}\r\n{token}{rest}";
        var pool = node.Services.Budgets.BusySockets;

        for (var count = 0; count < Places - 4; count++)
        {
            _slow.Add(new TcpClient());
            await _slow[^1].ConnectAsync(node.Self.Url.Host, node.Self.Url.Port, Cancellation);
            await _slow[^1].GetStream().WriteAsync(Encoding.ASCII.GetBytes(request), Cancellation);
        }

        await Eventually.HoldsAsync("a request is rejected", () => pool.Rejected > 0);
        Assert.InRange(pool.Used, 0, share);
        await Eventually.HoldsAsync(
            "their memory is not that of new connections",
            () => node.Services.Budgets.BusyConnections.Used == pool.Used * NodeBudgets.ConnectionBytes
        );
        Assert.Equal(201, (await node.PutAsync("a", "v", Admin)).Status);
        Assert.Equal(200, (await node.GetAsync("/livez")).Status);

        _slow.ForEach(client => client.Dispose());
        await Eventually.HoldsAsync("all is back", () => pool.Used == 0);
    }

    private static int Fill(MemoryBudget pool, string owner) =>
        Enumerable.Range(0, 10_000).Count(_ => pool.TryReserve(1, owner) is not null);
}
