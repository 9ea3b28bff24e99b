using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Space;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Versions that lost go when they are old, or too many; open ones never.</summary>
public sealed class LostVersionRetentionTests
{
    [Fact]
    public async Task Lost_versions_go_when_a_table_has_too_many_or_their_time_is_over()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", "/v1/sites/eu", """{"own":true}""");
        await node.SendAsync("PUT", "/v1/tables/lost", """{"sites":["eu","us"]}""");
        await node.SendAsync("PUT", "/v1/tables/open", """{"sites":["eu","us"],"conflicts":"record"}""");
        foreach (var table in (string[])["lost", "open"])
        {
            for (var key = 0; key < 5; key++)
            {
                await node.SendAsync("PUT", $"/v1/tables/{table}/rows/{key}", """{"n":2}""");
                await MergeAsync(node, table, $"{key}");
            }
        }

        Assert.Equal((5, 5), (node.Store.Conflicts.Open, node.Store.Conflicts.Lost["lost"]));
        await new LostVersionRetention(node.Consensus, node.Store, TimeProvider.System) { MaxVersions = 3 }.RunAsync(
            TestContext.Current.CancellationToken
        );
        Assert.Equal(["3", "4"], await KeysAsync(node, "lost", 2));
        Assert.Equal(3, node.Store.Conflicts.Lost["lost"]);

        await new LostVersionRetention(node.Consensus, node.Store, TimeProvider.System)
        {
            MaxAge = TimeSpan.FromHours(-1),
        }.RunAsync(TestContext.Current.CancellationToken);
        Assert.Empty(await KeysAsync(node, "lost", 5));
        Assert.Equal(["0", "1", "2", "3", "4"], await KeysAsync(node, "open", 5));
        Assert.Equal((5, 0), (node.Store.Conflicts.Open, node.Store.Conflicts.Lost.Count));
        Assert.Contains(
            "raftcluster_conflicts_open 5\n",
            (await node.GetAsync("/metrics")).Text,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Disk_that_stays_low_loses_the_lost_versions_of_dropped_history()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", "/v1/sites/eu", """{"own":true}""");
        await node.SendAsync("PUT", "/v1/tables/lost", """{"sites":["eu","us"]}""");
        foreach (var key in (string[])["0", "1"])
        {
            node.Consensus.Apply(
                EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Compact(node.Store.Applied.Revision)))
            );
            await node.SendAsync("PUT", $"/v1/tables/lost/rows/{key}", """{"n":2}""");
            await MergeAsync(node, "lost", key);
        }

        var lost = new LostVersionRetention(node.Consensus, node.Store, TimeProvider.System)
        {
            IsDiskLow = static () => true,
        };
        for (var look = 0; look < LostVersionRetention.ChecksWhileLow; look++)
        {
            Assert.Equal(2, node.Store.Conflicts.Lost["lost"]);
            await lost.RunAsync(TestContext.Current.CancellationToken);
        }

        Assert.Equal(["1"], await KeysAsync(node, "lost", 1));
    }

    [Fact]
    public async Task Low_disk_lets_a_table_be_unshared_and_dropped_with_its_lost_versions()
    {
        var volume = new TestVolume(1 << 30, 1 << 30);
        await using var node = await TestNode.LeaderAsync(options => options with { DiskReserve = 1 << 29 }, volume);
        await node.WriteAsync("PUT", "/v1/sites/eu", """{"own":true}""");
        await node.WriteAsync("PUT", "/v1/tables/t", """{"sites":["eu","us"]}""");
        await node.SendAsync("PUT", "/v1/tables/t/rows/k", """{"n":2}""");
        await MergeAsync(node, "t", "k");
        Assert.Single(node.Store.Conflicts.Lost);
        volume.Free = 1 << 28;
        Assert.True(node.Space!.PollNow().IsLow);

        Assert.Equal(507, (await node.SendAsync("PUT", "/v1/tables/t", """{"maxRows":5}""")).Status);
        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/tables/t", """{"sites":[]}""")).Status);
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/tables/t")).Status);
        Assert.Empty(node.Store.Conflicts.Lost);
    }

    [Theory]
    [InlineData("newest", 50)]
    [InlineData("newest", 25)]
    [InlineData("merge", 50)]
    public async Task Conflict_on_a_busy_row_leaves_one_lost_version_at_each_site(string rule, int writesBefore)
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await using var ap = await TestSites.StartAsync("ap");
        await TestSites.ShareAsync($$"""{"sites":["eu","us","ap"],"conflicts":"{{rule}}"}""", eu, us, ap);
        await TestSites.CutAsync(eu, us, ap);
        for (var count = 1; count <= 50; count++)
        {
            await eu.SetAsync("k", $$"""{"n":{{count}}}""");
            await (count == writesBefore ? us.SetAsync("k", """{"n":0}""") : Task.CompletedTask);
        }

        // The third site hears of it all through the second.
        await TestSites.LinkAsync(eu, us);
        await TestSites.LinkAsync(us, ap);
        await TestSites.MeetAsync(eu, ap);
        foreach (var site in new[] { eu, us, ap })
        {
            Assert.Equal(
                [writesBefore == 50 ? """lost eu {"n":50}""" : """lost us {"n":0}"""],
                await site.ConflictsAsync()
            );
        }
    }

    [Fact]
    public async Task Loser_of_an_earlier_conflict_stays_and_a_dropped_one_does_not_return()
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await TestSites.ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        for (var round = 1; round <= 2; round++)
        {
            await TestSites.CutAsync(eu, us);
            await eu.SetAsync("k", $$"""{"n":{{round}}}""");
            await us.SetAsync("k", "{}");
            await TestSites.LinkAsync(eu, us);
            await TestSites.MeetAsync(eu, us);
        }

        Assert.Equal(["""lost eu {"n":2}""", """lost eu {"n":1}"""], await us.ConflictsAsync());

        // Only eu hears the other site, so its lost version is still on its way when it is dropped.
        await TestSites.CutAsync(eu, us);
        await us.SetAsync("late", """{"n":1}""");
        await eu.SetAsync("late", "{}");
        await eu.WriteAsync("PUT", "/v1/sites/us", TestSites.UrlsOf(us));
        await eu.HasConflictsAsync(3);
        await new LostVersionRetention(eu.Consensus, eu.Store, TimeProvider.System) { MaxVersions = 0 }.RunAsync(
            TestContext.Current.CancellationToken
        );
        await TestSites.LinkAsync(eu, us);
        await TestSites.MeetAsync(eu, us);
        Assert.Empty(await eu.ConflictsAsync());
    }

    [Fact]
    public async Task Version_that_lost_at_its_own_site_stays_when_it_loses_elsewhere()
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await TestSites.ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await TestSites.CutAsync(eu, us);
        await us.SetAsync("k", """{"n":1}""");
        var context = (await us.GetAsync($"{TestSites.Table}/rows/k?conflicts=true")).Json.GetProperty("context");
        await us.SetAsync("k", """{"n":2}""");
        await us.WriteAsync("PUT", $"{TestSites.Table}/rows/k", """{"n":3}""", $"Raft-Resolve: {context}");
        await eu.SetAsync("k", "{}");

        await TestSites.LinkAsync(eu, us);
        await TestSites.MeetAsync(eu, us);
        foreach (var site in new[] { eu, us })
        {
            Assert.Equal(["""lost us {"n":3}""", """lost us {"n":2}"""], await site.ConflictsAsync());
        }
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("merge")]
    public async Task Lost_version_comes_through_a_site_that_has_copied_it(string rule)
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await using var ap = await TestSites.StartAsync("ap");
        await TestSites.ShareAsync($$"""{"sites":["eu","us","ap"],"conflicts":"{{rule}}"}""", eu, us, ap);
        await TestSites.CutAsync(eu, us, ap);
        await eu.SetAsync("k", """{"n":1}""");
        await us.SetAsync("k", """{"n":2}""");
        await us.WriteAsync("PUT", "/v1/sites/eu", TestSites.UrlsOf(eu));
        await us.HasConflictsAsync(1);

        // Without that history ap copies the table: first the rows, then the versions that lost.
        await us.WriteAsync("POST", "/v1/compact", $$"""{"revision":{{us.Store.Applied.Revision}}}""");
        await ap.WriteAsync("PUT", "/v1/sites/us", TestSites.UrlsOf(us));
        await ap.HasConflictsAsync(1);
        await TestSites.LinkAsync(eu, ap);
        await TestSites.MeetAsync(eu, ap);

        Assert.Equal(["""lost eu {"n":1}"""], await eu.ConflictsAsync());
    }

    private static async Task<string[]> KeysAsync(TestNode node, string table, int last) =>
        [
            .. (await node.GetAsync($"/v1/conflicts?table={table}"))
                .Json.GetProperty("items")
                .EnumerateArray()
                .Select(item => item.GetProperty("key").GetString()!)
                .TakeLast(last),
        ];

    private static async Task MergeAsync(TestNode node, string table, string key)
    {
        var version = new RowVersion(Stamp.At(1, 77), IsDelete: false, """{"n":1}"""u8.ToArray());
        var record = new SharedRecord(Encoding.UTF8.GetBytes(key), RowVersions.Of(VersionVector.Empty, [version]));
        Assert.IsType<Proposal.Done>(
            await node.Consensus.ProposeAsync(
                EntryCodec.EncodeTransaction(Transaction.Of(new Operation.MergeRow(table, record.ToArray()))),
                Durability.Quorum,
                TestContext.Current.CancellationToken
            )
        );
    }
}
