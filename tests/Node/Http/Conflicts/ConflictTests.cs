using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;
using RaftCluster.Tests.Node.Platform.Budgets;

namespace RaftCluster.Tests.Node.Http.Conflicts;

/// <summary>
/// Conflicts of shared tables and of those without a leader are read and resolved by the same requests.
/// </summary>
public sealed class ConflictTests
{
    private const string Row = "/v1/tables/t/rows/1";
    private const ulong OtherSite = 77;

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Versions_are_listed_and_resolved_the_same_way_in_both_kinds_of_tables(bool isShared)
    {
        await using var node = await TestNode.LeaderAsync();
        await ConflictAsync(node, isShared, "record");

        var item = Assert.Single(
            (await node.GetAsync("/v1/conflicts?table=t")).Json.GetProperty("items").EnumerateArray()
        );
        var versions = item.GetProperty("versions").EnumerateArray().ToList();
        Assert.Equal(("1", 2), (item.GetProperty("key").GetString(), versions.Count));
        Assert.All(versions, version => Assert.Equal("open", version.GetProperty("state").GetString()));
        Assert.Equal(2, versions.Select(version => version.GetProperty("id").GetString()).Distinct().Count());
        Assert.Equal(
            ["""{"n":2}""", """{"n":1}"""],
            versions.Select(version => version.GetProperty("value").GetRawText())
        );
        Assert.All(
            versions,
            version => Assert.True(version.GetProperty("site").ValueKind is not System.Text.Json.JsonValueKind.Number)
        );

        var read = await node.GetAsync(Row);
        Assert.Equal(("1", """{"n":2}"""), (read["Raft-Conflicts"], read.Text));
        var all = (await node.GetAsync($"{Row}?conflicts=true")).Json;
        Assert.Equal(item.GetProperty("versions").GetRawText(), all.GetProperty("versions").GetRawText());
        Assert.Equal(item.GetProperty("context").GetString(), all.GetProperty("context").GetString());
        Assert.Equal("malformed", (await node.SendAsync("PUT", Row, """{"n":3}""", "Raft-Resolve: AQAA")).Code);
        Assert.Equal(
            200,
            (
                await node.SendAsync(
                    "PUT",
                    Row,
                    """{"n":3}""",
                    $"Raft-Resolve: {all.GetProperty("context").GetString()}"
                )
            ).Status
        );

        Assert.Empty((await node.GetAsync("/v1/conflicts?table=t")).Json.GetProperty("items").EnumerateArray());
        Assert.Equal("""{"n":3}""", (await node.GetAsync(Row)).Text);
        var now = Assert.Single(
            (await node.GetAsync($"{Row}?conflicts=true")).Json.GetProperty("versions").EnumerateArray()
        );
        Assert.Equal("current", now.GetProperty("state").GetString());
    }

    [Theory]
    [InlineData("PUT", Row, """{"n":3}""")]
    [InlineData("PATCH", Row, """{"n":3}""")]
    [InlineData("DELETE", Row, null)]
    [InlineData("DELETE", "/v1/tables/t/rows?all=true", null)]
    [InlineData("POST", "/v1/txn", """{"then":[{"op":"delete","table":"t","key":"1"}]}""")]
    public async Task Where_a_writer_must_choose_no_plain_write_passes(string verb, string target, string? body)
    {
        await using var node = await TestNode.LeaderAsync();
        await ConflictAsync(node, isShared: true, "prompt");

        var refused = await node.SendAsync(
            verb,
            target,
            body,
            verb == "PATCH" ? "Content-Type: application/merge-patch+json" : "Accept: */*"
        );
        Assert.Equal((409, "conflict-open", "not-applied"), (refused.Status, refused.Code, refused.Outcome));
        Assert.Equal("1", (await node.GetAsync(Row))["Raft-Conflicts"]);
    }

    [Theory]
    [InlineData("Accept: */*", 409)]
    [InlineData("If-None-Match: *", 412)]
    public async Task Resolution_does_not_replay_the_failure_of_a_plain_write(string header, int status)
    {
        const string Key = "Idempotency-Key: k";
        await using var node = await TestNode.LeaderAsync();
        await ConflictAsync(node, isShared: true, "prompt");
        var resolve = $"Raft-Resolve: {(await node.GetAsync($"{Row}?conflicts=true")).Json.GetProperty("context")}";
        Assert.Equal(status, (await node.SendAsync("PUT", Row, "{}", Key, header)).Status);

        Assert.Equal(422, (await node.SendAsync("PUT", Row, "{}", Key, header, resolve)).Status);

        Assert.Equal(status, (await node.SendAsync("PUT", Row, "{}", Key, header)).Status);
    }

    [Fact]
    public async Task Pages_follow_each_other_and_a_table_without_conflicts_is_rejected()
    {
        await using var node = await TestNode.LeaderAsync();
        await ConflictAsync(node, isShared: true, "newest");
        await MergeAsync(node, "2", """{"n":1}""", time: 1);

        var first = (await node.GetAsync("/v1/conflicts?table=t&limit=1")).Json;
        var lost = Assert.Single(
            Assert.Single(first.GetProperty("items").EnumerateArray()).GetProperty("versions").EnumerateArray()
        );
        Assert.Equal(
            ("lost", """{"n":1}"""),
            (lost.GetProperty("state").GetString(), lost.GetProperty("value").GetRawText())
        );
        Assert.Equal("2", first.GetProperty("next").GetString());
        var second = (await node.GetAsync("/v1/conflicts?table=t&start=2")).Json;
        Assert.Equal("2", Assert.Single(second.GetProperty("items").EnumerateArray()).GetProperty("key").GetString());

        await node.SendAsync("PUT", "/v1/tables/plain", "{}");
        Assert.Equal("table", (await node.GetAsync("/v1/conflicts?table=plain")).Field);
        Assert.Equal("table-absent", (await node.GetAsync("/v1/conflicts?table=nowhere")).Code);
    }

    [Theory]
    [InlineData("prefix=1&limit=1", "1")]
    [InlineData("prefix=2", "2")]
    [InlineData("prefix=2&start=1", "2")]
    [InlineData("prefix=1&start=2", "")]
    public async Task List_with_a_prefix_names_no_other_key(string query, string keys)
    {
        await using var node = await TestNode.LeaderAsync();
        await ConflictAsync(node, isShared: true, "newest");
        await MergeAsync(node, "2", """{"n":1}""", time: 1);

        var page = (await node.GetAsync($"/v1/conflicts?table=t&{query}")).Json;

        var items = page.GetProperty("items").EnumerateArray();
        Assert.Equal(keys, string.Concat(items.Select(static item => item.GetProperty("key").GetString())));
        Assert.Null(page.GetProperty("next").GetString());
    }

    [Fact]
    public async Task Full_page_of_a_table_without_a_leader_names_the_next_row()
    {
        Needs.NoWine("sends of over 1024 buffers, which a response of over 4 MiB needs");
        await using var node = await TestNode.LeaderAsync();
        await ConflictAsync(node, isShared: false, "record");
        var value = $$"""{"s":"{{new string('v', 800_000)}}"}""";
        foreach (var key in "abcd")
        {
            await node.SendAsync("PUT", $"/v1/tables/t/rows/{key}", value);
            await node.SendAsync("PUT", $"/v1/tables/t/rows/{key}", value.Replace('v', 'w'));
        }

        var page = (await node.GetAsync("/v1/conflicts?table=t&start=a")).Json;

        Assert.Equal((3, "d"), (page.GetProperty("items").GetArrayLength(), page.GetProperty("next").GetString()));
    }

    [Fact]
    public async Task Page_of_open_conflicts_reads_no_more_rows_than_its_bytes_allow()
    {
        Needs.NoWine("sends of over 1024 buffers, which a response of over 4 MiB needs");
        await using var node = await TestNode.LeaderAsync();
        await ConflictAsync(node, isShared: true, "record");
        var value = $$"""{"s":"{{new string('v', 800_000)}}"}""";
        foreach (var key in "abcdef")
        {
            await node.SendAsync("PUT", $"/v1/tables/t/rows/{key}", value);
            await MergeAsync(node, $"{key}", value.Replace('v', 'w'), time: 1);
        }

        using var rows = node.Store.Read();
        var table = new Definitions().Find(rows, "t", rows.Position.Revision)!;
        var read = SharedConflicts.Read(rows, table, "a"u8.ToArray(), max: 1000);

        Assert.Equal([2, 2, 2, 0], read.Select(static row => row.Versions.Count));
        var page = (await node.GetAsync("/v1/conflicts?table=t&start=a")).Json;
        Assert.Equal((3, "d"), (page.GetProperty("items").GetArrayLength(), page.GetProperty("next").GetString()));
    }

    [Theory]
    [InlineData("/v1/conflicts?table=t")]
    [InlineData($"{Row}?conflicts=true")]
    public async Task Versions_of_a_shared_table_wait_for_room(string target)
    {
        await using var node = await TestNode.LeaderAsync();
        await ConflictAsync(node, isShared: true, "record");
        var room = node.Services.LongReads.Waiting;
        var others = room.Leave(0);
        Assert.Equal("overloaded", (await node.GetAsync($"{target}&wait=1ms")).Code);

        var waiting = node.GetAsync(target);
        others.Dispose();

        Assert.Equal(200, (await waiting).Status);
    }

    /// <summary>
    /// Has two writers, who don't know of each other, write the row: first <c>{"n":1}</c>, then <c>{"n":2}</c>.
    /// </summary>
    private static async Task ConflictAsync(TestNode node, bool isShared, string rule)
    {
        if (isShared)
        {
            await node.SendAsync("PUT", "/v1/sites/eu", """{"own":true}""");
        }

        var kind = isShared ? "\"sites\":[\"eu\",\"us\"]" : "\"leaderless\":{}";
        Assert.Equal(
            201,
            (await node.SendAsync("PUT", "/v1/tables/t", $$"""{{{kind}},"conflicts":"{{rule}}"}""")).Status
        );
        if (isShared)
        {
            await node.SendAsync("PUT", "/v1/tables/t/rows/2", """{"n":2}""");
            await node.SendAsync("PUT", Row, """{"n":2}""");
            await MergeAsync(node, "1", """{"n":1}""", time: 1);
            return;
        }

        await node.SendAsync("PUT", Row, """{"n":1}""");
        await node.SendAsync("PUT", Row, """{"n":2}""");
    }

    /// <summary>Brings what another cluster wrote long ago.</summary>
    private static async Task MergeAsync(TestNode node, string key, string value, long time)
    {
        var version = new RowVersion(Stamp.At(time, OtherSite), IsDelete: false, Encoding.UTF8.GetBytes(value));
        var record = new SharedRecord(Encoding.UTF8.GetBytes(key), RowVersions.Of(VersionVector.Empty, [version]));
        Assert.IsType<Proposal.Done>(
            await node.Consensus.ProposeAsync(
                EntryCodec.EncodeTransaction(Transaction.Of(new Operation.MergeRow("t", record.ToArray()))),
                Durability.Quorum,
                TestContext.Current.CancellationToken
            )
        );
    }
}
