using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.Node.Platform.Security;
using RaftCluster.Tests.Node.Tools.Offline;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Api;

/// <summary>What clients see after the drop of a large table, while its leases are still stored.</summary>
public sealed class LeftOverLeaseTests
{
    private const int Rows = 1_100;

    [Fact]
    public async Task Leases_of_a_dropped_table_are_absent_from_lists_and_requests()
    {
        await using var node = await StartAsync();
        var id = await FillAndDropAsync(node);
        var granted = await node.GrantLeaseAsync();
        var app = await node.MakeTokenAsync("app", "{'role':'write','on':['kv/app/']}");

        var listed = (await node.DoAsync("GET /v1/leases?limit=1")).Json.GetProperty("items");
        Assert.Equal(granted, Assert.Single(listed.EnumerateArray()).GetProperty("id").GetInt64());
        Assert.Equal(1, (await node.DoAsync("POST /v3/lease/leases {}")).Json.GetProperty("leases").GetArrayLength());
        foreach (var token in new[] { GuardedNode.Admin, app })
        {
            foreach (var request in new[] { "GET /v1/leases/#", "PUT /v1/leases/#", "DELETE /v1/leases/#" })
            {
                Assert.Equal(await StatusAsync(request, 999_999, token), await StatusAsync(request, id, token));
            }

            Assert.Equal(404, await StatusAsync("PUT /v1/kv/app/a?lease=# v", id, token));
        }

        await node.DoAsync($"POST /v3/lease/grant {{'TTL':3600,'ID':{id}}}");
        await node.DoAsync($"PUT /v1/leases/{id}");
        Assert.Equal(0, (await node.DoAsync($"DELETE /v1/leases/{id}")).Json.GetProperty("rows").GetInt64());

        async Task<int> StatusAsync(string request, long lease, string token) =>
            (await node.SendAsync(request.Replace("#", $"{lease}", StringComparison.Ordinal), token)).Status;
    }

    [Fact]
    public async Task Drop_makes_room_for_new_leases_at_once()
    {
        await using var node = await StartAsync();
        await FillAndDropAsync(node);

        node.Node.Services.WriteMemoryLimits.MaxLeases = Rows;

        await node.DoAsync("PUT /v1/kv/a?ttl=1h v");
        await node.GrantLeaseAsync();
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task Backup_from_before_the_sweep_restores_without_the_leases(bool isDropInIncrement)
    {
        using var folder = new TemporaryFolder();
        var (full, more, data) = (folder.Sub("full"), folder.Sub("more"), folder.Sub("data"));
        await using var node = await StartAsync();
        var store = node.Node.Store;
        node.Node.Consensus.EntryTime = static () => UnixTime.ToMicroseconds(DateTimeOffset.UtcNow);
        await (isDropInIncrement ? node.GrantLeaseAsync() : FillAndDropAsync(node));
        var since = store.Applied.Revision;
        await BackupFiles.FullAsync(store, folder.Sub("copy"), full, EntryCodec.Format);
        await (isDropInIncrement ? FillAndDropAsync(node) : node.GrantLeaseAsync());
        await node.DoAsync("PUT /v1/tables/t {}");
        await node.DoAsync("PUT /v1/tables/t/rows/0?ttl=1h {}");
        await BackupFiles.IncrementAsync(store, since, more, EntryCodec.Format);

        string[] words = ["restore", full, more, "--node", "n1", "--data", data];
        using var errors = new StringWriter();
        Assert.True(await BackupCommand.RunAsync(words, TextWriter.Null, errors) == 0, errors.ToString());

        await using var restored = await NodeStorage.OpenAsync(data, LostCluster.Members);
        using var rows = restored.Rows.Read();
        var alive = LeaseRecord.Range(rows, KeyRange.All).Select(static row => LeaseRecord.IdOf(row.Key.Span));
        Assert.Equal(Rows + 2, rows.SizeOf(SystemTables.Leases).Rows);
        Assert.Equal([0, 1], alive.Order().Select(id => rows.RowsOfLease(id).Count()));
    }

    /// <summary>Starts a leader that can't remove left-over leases, because no expiry gets into its log.</summary>
    private static async Task<GuardedNode> StartAsync()
    {
        var node = await GuardedNode.StartAsync();
        var consensus = node.Node.Consensus;
        consensus.Answer = static transaction =>
            TransactionWork.Decode(transaction.Span) is { Then: [Operation.EndLeases { Term: > 0 }] }
                ? new Proposal.Overloaded()
                : null;
        return node;
    }

    /// <returns>The id of one of the leases.</returns>
    private static async Task<long> FillAndDropAsync(GuardedNode node)
    {
        await node.DoAsync("PUT /v1/tables/t {}");
        foreach (var keys in Enumerable.Range(0, Rows).Chunk(100))
        {
            var puts = keys.Select(static key => $"{{'op':'put','table':'t','key':'{key}','value':{{}},'ttl':'1h'}}");
            await node.DoAsync($"POST /v1/batch {{'items':[{string.Join(',', puts)}]}}");
        }

        var last = node.Node.Store.Applied.Revision;
        await node.DoAsync($"GET /v1/leases/{last}");
        await node.DoAsync("DELETE /v1/tables/t");
        using var view = node.Node.Store.Read();
        Assert.InRange(view.SizeOf(SystemTables.Leases).Rows, Rows, Rows + 1);
        return last;
    }
}
