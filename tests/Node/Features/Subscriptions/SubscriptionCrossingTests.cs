using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Subscriptions;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Subscriptions.TestWorker;

namespace RaftCluster.Tests.Node.Features.Subscriptions;

/// <summary>Subscriptions beside shared tables, tables without a leader and the store's format.</summary>
public sealed class SubscriptionCrossingTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("record")]
    [InlineData("merge")]
    public async Task Shared_table_delivers_the_own_sites_writes_unless_any_is_stated(string rule)
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await TestSites.ShareAsync($$"""{"sites":["eu","us"],"conflicts":"{{rule}}"}""", eu, us);
        await eu.SubscribeAsync();
        await us.SubscribeAsync("""{"origin":"any"}""");
        await eu.SetAsync("k", "{}");
        await us.SeesAsync("k", "{}");
        await us.SetAsync("k", """{"n":1}""");
        await eu.SeesAsync("k", """{"n":1}""");
        await eu.SetAsync("k", null);

        Assert.Equal(["insert k", "delete k"], (await eu.DrainAsync(2)).Select(Show));
        Assert.Equal(["eu", "us", "eu"], (await us.DrainAsync(3)).Select(one => one.Text("site")));
        await eu.TakesNothingAsync();
    }

    [Fact]
    public async Task Retry_is_timed_by_the_cluster_and_not_by_the_wall_clock()
    {
        await using var node = await TestNode.LeaderAsync();
        var clock = new FakeTimeProvider();
        node.Consensus.Clock = clock;
        await node.SubscribeAsync();
        await node.PutAsync("a", "1");
        await node.FailAsync(await node.TakeAsync(), after: "1h");
        await node.TakesNothingAsync();

        clock.Advance(TimeSpan.FromHours(1));

        Assert.Equal(["insert a"], (await node.TakeAsync()).Shown);
    }

    [Fact]
    public async Task Table_without_a_leader_is_rejected_and_pauses_a_subscription()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.ExpectAsync(201, "PUT", "/v1/tables/t", "{}");
        await node.SubscribeAsync("""{"table":"t"}""");
        await node.ExpectAsync(200, "DELETE", "/v1/tables/t");
        await node.ExpectAsync(201, "PUT", "/v1/tables/t", """{"leaderless":{}}""");

        var refused = await node.ExpectAsync(400, "PUT", "/v1/subscriptions/other", """{"table":"t"}""");

        Assert.Contains("a table with a leader", refused.Text, StringComparison.Ordinal);
        Assert.Contains("leaderless", (await node.StatusAsync()).Text("reason"), StringComparison.Ordinal);
        await node.ExpectAsync(409, "POST", $"{TestWorker.Path}/resume");
    }

    [Fact]
    public void Progress_takes_no_revision_and_only_its_own_term()
    {
        using (var store = RowStore.Open(_folder.Path))
        {
            var define = new Operation.Put(
                SystemTables.Subscriptions,
                "s"u8.ToArray(),
                new SubscriptionDefinition().ToJson(),
                null
            );
            Apply(store, define);
            var before = store.Applied;
            var progress = new SubscriptionProgress(7, new EventPosition(2, 0)).ToArray();

            Assert.IsType<Outcome.Failed>(
                Apply(store, new Operation.SaveProgress("s", ProgressPart.Position, progress, 2, 1))
            );
            Assert.IsType<Outcome.Failed>(
                Apply(store, new Operation.SaveProgress("s", ProgressPart.Position, progress, 3, 9))
            );
            Assert.Equal(StoreFormat.WithFormer, FormatOf(store));
            Apply(store, new Operation.SaveProgress("s", ProgressPart.Position, progress, 3, 1));

            Assert.Equal((before.Revision, before.StateHash), (store.Applied.Revision, store.Applied.StateHash));
            Assert.Equal(StoreFormat.WithProgress, FormatOf(store));
        }

        using var again = RowStore.Open(_folder.Path);
        using var rows = again.Read();
        Assert.Equal(
            "0101000000000000000100000000000000" + "01" + "0700000000000000" + "0200000000000000" + new string('0', 68),
            Convert.ToHexString(rows.ProgressOf("s", ProgressPart.Position)!.ToArray())
        );
    }

    private static Outcome Apply(RowStore store, Operation operation) =>
        store.Apply(
            store.Applied.Index + 1,
            3,
            Entries.EntryOf(1, EntryCodec.EncodeTransaction(Transaction.Of(operation)))
        )[0];

    private byte FormatOf(RowStore store)
    {
        store.Flush();
        var database = StoreCheckpoint.OpenReadOnly(_folder.Path);
        var format = StoreFormat.Check(database);
        database.Leave();
        return format;
    }
}
