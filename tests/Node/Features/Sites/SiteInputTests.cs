using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;
using RaftCluster.Tests.Node.Fuzzing;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Wrong names, definitions, clocks and answers are refused with their causes, and nothing is lost.</summary>
public sealed class SiteInputTests
{
    private const string Path = TestSites.Table;

    [Fact]
    public async Task Wrong_sites_and_definitions_are_rejected()
    {
        await using var node = await TestNode.LeaderAsync();
        Assert.Contains(
            "site name",
            (await node.SendAsync("PUT", Path, """{"sites":["eu","us"]}""")).Text,
            StringComparison.Ordinal
        );
        await node.WriteAsync("PUT", "/v1/sites/eu", """{"own":true}""");
        Assert.Equal("conflict", (await node.SendAsync("PUT", "/v1/sites/eu", UrlsOf(node))).Code);
        Assert.Equal("urls[0]", (await node.SendAsync("PUT", "/v1/sites/us", """{"urls":["us:8001/v1"]}""")).Field);
        Assert.Equal("absent", (await node.GetAsync("/v1/sites/us/changes?from=1")).Code);
        Assert.Equal("sites", (await node.SendAsync("PUT", Path, """{"sites":["eu"]}""")).Field);
        Assert.Equal("sites", (await node.SendAsync("PUT", Path, """{"sites":["asia","us"]}""")).Field);
        Assert.Equal("sites", (await node.SendAsync("PUT", "/v1/tables/kv", """{"sites":["eu","us"]}""")).Field);
        for (var site = 2; site <= 9; site++)
        {
            Assert.Equal(
                site <= 8 ? 201 : 409,
                (await node.SendAsync("PUT", $"/v1/sites/s{site}", UrlsOf(node))).Status
            );
        }
    }

    [Theory]
    [InlineData("eu")]
    [InlineData("us")]
    public async Task Site_write_keeps_a_rollback_that_is_found_meanwhile(string name)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", "/v1/sites/eu", """{"own":true}""");
        node.Consensus.BeforeProposal = async () =>
        {
            node.Consensus.BeforeProposal = null;
            using var before = node.Store.Read();
            var stranded = OwnSite.Read(before)! with { Id = SiteIds.New("eu"), HasStrandedWrites = true };
            var suspended = new SiteRow([], Position: 0, Copied: []) { Name = "us", IsSuspended = true };
            var rollback = EntryCodec.EncodeTransaction(Transaction.Of(stranded.ToPut(), suspended.ToPut()));
            _ = await node.Consensus.ProposeAsync(rollback, Durability.Quorum, CancellationToken.None);
        };

        var response = await node.SendAsync(
            "PUT",
            $"/v1/sites/{name}",
            name == "eu" ? """{"own":true}""" : UrlsOf(node)
        );

        using var rows = node.Store.Read();
        Assert.True(OwnSite.Read(rows)!.HasStrandedWrites);
        Assert.True(SiteRow.Read(rows, "us")!.IsSuspended);
        Assert.Equal("conflict", response.Code);
    }

    [Fact, Long]
    public async Task Second_cluster_of_one_name_is_shut_out_until_it_replaces_the_first()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var namesake = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        await us.SetAsync("1", "{}");
        await eu.SeesAsync("1", "{}");
        await LinkAsync(eu, namesake);
        await eu.WaitsAsync("other-site", "a different cluster now uses the site name us");
        await namesake.WaitsAsync("other-site", "knows another cluster as us");
        Assert.Empty(namesake.RowsOf());

        await eu.WriteAsync("DELETE", "/v1/sites/us");
        await LinkAsync(eu, namesake);
        await namesake.SeesAsync("1", "{}");
    }

    [Fact]
    public async Task Definition_changed_on_both_sides_stops_the_table_until_they_agree()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us","unheard"]}""", eu, us);
        await PartAsync(eu, us);
        await eu.WriteAsync("PUT", Path, Limited(10));
        await eu.WriteAsync("PUT", Path, Limited(20));
        await eu.SetAsync("1", "{}");
        Assert.Equal("table-conflict", (await us.SendAsync("PUT", Path, Limited(30))).Code);
        Assert.Equal("table-conflict", (await us.SendAsync("PUT", $"{Path}?force=true", Limited(30))).Code);
        await us.TakeOwnershipAsync();
        await us.WriteAsync("PUT", Path, """{"maxRows":30}""");
        await LinkAsync(eu, us);
        await us.WaitsAsync("definition", "the definitions differ");
        await eu.WaitsAsync("definition", "the definitions differ");

        await us.WriteAsync("PUT", $"{Path}?force=true", Limited(20));
        await us.SeesAsync("1", "{}");

        static string Limited(int rows) => $$"""{"sites":["eu","us","unheard"],"maxRows":{{rows}}}""";
    }

    [Fact]
    public async Task Shared_row_with_conflicts_false_is_the_row_itself()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Path, """{"sites":["eu","us"],"conflicts":"merge"}""");
        await eu.SetAsync("1", """{"a":7}""");
        Assert.Equal(7, (await eu.GetAsync($"{Path}/rows/1?conflicts=false")).Json.GetProperty("a").GetInt32());
    }

    [Fact, Long]
    public async Task Merged_row_may_have_any_number_of_members_with_any_names()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Path, """{"sites":["eu","us"],"conflicts":"merge"}""");
        await eu.SetAsync(
            "1",
            $$"""{"{{new string('n', 70_000)}}":0,{{string.Join(',', Enumerable.Range(0, 66_000).Select(name => $"\"{name}\":0"))}}}"""
        );
        Assert.Equal(
            66_001,
            (await eu.GetAsync($"{Path}/rows/1?conflicts=true"))
                .Json.GetProperty("versions")[0]
                .GetProperty("value")
                .GetPropertyCount()
        );
    }

    [Fact]
    public void Change_that_is_invalid_or_from_the_future_stays_out_of_the_log()
    {
        var table = new RaftCluster.Node.Core.Tables.Table("t", TableDefinition.Free, 1, 1, 1);
        SharedRecord Check(SiteChange change) => IncomingChanges.ParseAndValidate(change, table);
        Assert.Single(Check(Tell("1", "{}", 61_000_000)).Versions.Versions);
        Assert.Equal(
            LinkReason.Clock,
            Assert.Throws<LinkException>(() => Check(Tell("1", "{}", 8_900_000_000_000_000))).Reason
        );
        Assert.Throws<LinkException>(() => Check(Tell("", "{}")));
        Assert.Throws<LinkException>(() => Check(Tell("1", "{}") with { Kind = SiteChangeKind.Forget }));
        Assert.All(
            ["{", "[1]", """{"a":"\ud800"}"""],
            value => Assert.Throws<LinkException>(() => Check(Tell("1", value)))
        );
        var unread = Tell("1", "{}") with { Record = new byte[] { 9, 9, 9 } };
        Assert.Equal(LinkReason.Malformed, Assert.Throws<LinkException>(() => Check(unread)).Reason);
        Assert.Equal(
            LinkReason.Malformed,
            Assert.Throws<LinkException>(() => IncomingChanges.ParseList(unread.Record)).Reason
        );
        Assert.Equal(
            LinkReason.Version,
            Assert.Throws<LinkException>(() => SitePage.Read(new byte[] { 8, 0, 0, 0, 0 })).Reason
        );
        Assert.Equal(
            LinkReason.Malformed,
            Assert.Throws<LinkException>(() => SitePage.Read(new byte[] { 1, 9, 0, 0, 0 })).Reason
        );
    }

    [Theory]
    [InlineData("\"x\"", "\"x ")]
    [InlineData("{\"b\":2}", "{\"b\":2 ")]
    [InlineData("\u0003\03.5", "\0\0")]
    public void Merged_row_with_a_hidden_invalid_value_stays_out_of_the_log(string valid, string invalid)
    {
        var row = WireParsers.MergedRowOf(origin: 1).Merge(WireParsers.MergedRowOf(origin: 2));
        var record = Encoding.Latin1.GetString(new SharedRecord("k"u8.ToArray(), RowVersions.Of(row)).ToArray());
        // The first occurrence is in the branch that loses.
        var parts = record.Split(valid, 2);

        Assert.NotNull(Check(record).Versions.Merged);
        Assert.Equal(
            LinkReason.Malformed,
            Assert.Throws<LinkException>(() => Check(parts[0] + invalid + parts[1])).Reason
        );

        SharedRecord Check(string bytes) =>
            IncomingChanges.ParseAndValidate(
                new(SiteChangeKind.Row, "t", Encoding.Latin1.GetBytes(bytes)),
                TextParsers.Table
            );
    }

    [Fact]
    public void Merged_row_that_has_one_write_twice_stays_out_of_the_log()
    {
        var row = WireParsers.MergedRowOf(origin: 1);
        var twice = RowVersions.Of(new MergedRow(row.Seen, [row.Last, row.Last], row.Last, head: default, row.Columns));
        var change = new SiteChange(SiteChangeKind.Row, "t", new SharedRecord("k"u8.ToArray(), twice).ToArray());

        Assert.Throws<LinkException>(() => IncomingChanges.ParseAndValidate(change, TextParsers.Table));
    }

    private static SiteChange Tell(string key, string value, long time = 5) =>
        new(
            SiteChangeKind.Row,
            "t",
            new SharedRecord(
                Encoding.UTF8.GetBytes(key),
                RowVersions.Of(
                    VersionVector.Empty,
                    [new RowVersion(Stamp.At(time, 1), IsDelete: false, Encoding.UTF8.GetBytes(value))]
                )
            ).ToArray()
        );
}
