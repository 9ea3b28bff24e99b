using System.Net.WebSockets;
using System.Text;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Tests.Consensus.Log;
using RaftCluster.Tests.Node.Features.Documents;
using RaftCluster.Tests.Node.Platform.Budgets;
using RaftCluster.Tests.Node.Platform.Security;
using static RaftCluster.Tests.Node.Platform.Security.GuardedNode;

namespace RaftCluster.Tests.Node.Tasks;

/// <content>The jobs that requests start. The request that meets the failure ends, and a later one succeeds.</content>
public sealed partial class EveryTaskTests
{
    private async Task FailBesideRequestsAsync()
    {
        await using var node = await StartAsync();
        await LogInAsync(node);
        await EditDocumentAsync(node);
        await WatchBySocketAsync(node);
        await GiveUpLocksAsync(node);
        await GiveUpAuditLinesAsync();

        await node.DoAsync("PUT /v1/tables/long {'leaderless':{}}");
        var row = $"PUT /v1/tables/long/rows/a {{'v':'{new string('v', 1_000_000)}'}}";
        await Eventually.HoldsAsync(
            "the replicas' log is cut",
            async () =>
            {
                await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => node.SendAsync(row)));
                return _faults.Injected.Contains("leaderless log compaction");
            }
        );
    }

    private static async Task LogInAsync(GuardedNode node)
    {
        Needs.NoWine("PBKDF2");
        await node.DoAsync("POST /v3/auth/user/add {'name':'ann','password':'short'}");
        const string Login = "POST /v3/auth/authenticate {'name':'ann','password':'short'}";

        Assert.Equal(429, (await node.SendAsync(Login)).Status);
        await node.DoAsync(Login);
    }

    private static async Task EditDocumentAsync(GuardedNode node)
    {
        await node.DoAsync("PUT /v1/tables/notes {}");
        var update = Updates.Insert(1, 0);

        Assert.Equal(1011, await TestEditor.RefusalAsync(node.Node, "notes/plan", Admin));
        using (var unsaved = await TestEditor.ConnectAsync(node.Node, token: Admin))
        {
            await unsaved.EditAsync(update);
            Assert.Equal(1011, await unsaved.ClosedAsync());
        }

        using var editor = await TestEditor.OpenAsync(node.Node, token: Admin);
        await editor.SaveAsync(update);
    }

    /// <summary>A watch sets a timer while there is no memory for its event.</summary>
    private async Task WatchBySocketAsync(GuardedNode node)
    {
        var revision = (await node.DoAsync($"PUT /v1/kv/watched {new string('v', 100_000)}")).Revision;
        var watch = $$$"""{"create_request":{"key":"{{{Base64("watched")}}}","start_revision":{{{revision}}}}}""";
        await Assert.ThrowsAsync<WebSocketException>(async () =>
        {
            using var broken = await ConnectAsync();
            await broken.ReceiveAsync(new byte[100], Cancellation);
        });

        using var socket = await ConnectAsync();
        using (node.Node.Services.Budgets.Responses.Fill())
        {
            await socket.SendAsync(Encoding.UTF8.GetBytes(watch), WebSocketMessageType.Text, true, Cancellation);
            await RunsAgainAsync("watch timer");
        }

        for (var received = 0; received < 100_000; )
        {
            received += (await socket.ReceiveAsync(new byte[1 << 16], Cancellation)).Count;
        }

        await node.DoAsync($"POST /v3/kv/range {{'key':'{Base64("none")}'}}");

        async Task<ClientWebSocket> ConnectAsync()
        {
            var opened = new ClientWebSocket();
            opened.Options.SetRequestHeader("Authorization", $"Bearer {Admin}");
            await opened.ConnectAsync(new Uri($"ws://{node.Node.Self.Url.Authority}/v3/watch"), Cancellation);
            return opened;
        }
    }

    private static async Task GiveUpLocksAsync(GuardedNode node)
    {
        var (exits, visits) = (node.Node.Services.Locks.Exits, node.Node.Services.Locks.Visits);
        await node.DoAsync("PUT /v1/locks/l?ttl=1h&owner=holder");

        Assert.IsType<LockExit.Unknown>(await exits.LeaveAsync("l", "waiter", Cancellation));
        Assert.IsType<LockExit.Unknown>(await exits.LeaveAsync("l", "waiter", Cancellation));
        Assert.IsType<LockExit.Left>(await exits.LeaveAsync("l", "waiter", Cancellation));

        var lease = await node.GrantLeaseAsync();

        // The job of the first one fails, and then the proposal of the second.
        foreach (var owner in new[] { "first", "second", "third" })
        {
            using (var visit = visits.Enter("l", owner))
            {
                visit.Abandoned(lease);
            }

            await Eventually.HoldsAsync($"{owner} is forgotten", () => !visits.IsGone("l", owner));
        }

        Assert.Equal(404, (await node.SendAsync($"GET /v1/leases/{lease}")).Status);
    }

    /// <summary>A line whose caller has stopped waiting for the disk is written in the background.</summary>
    private async Task GiveUpAuditLinesAsync()
    {
        using var folder = new TemporaryFolder();
        using var audit = new AuditLog(Path.Combine(folder.Path, "audit"), 1 << 20, "n1", new ExpiredTimers());
        var action = AuditAction.OfNode("test", static _ => { });
        await Eventually.HoldsAsync(
            "two lines are given up",
            async () =>
                await Record.ExceptionAsync(async () => await audit.RecordUnlessStalledAsync(action)) is IOException
                && _faults.RunAgain.ContainsKey("audit log")
        );
        await audit.RecordAsync(action);
    }

    private sealed class ExpiredTimers : TimeProvider
    {
        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, TimeSpan.Zero, period);
    }
}
