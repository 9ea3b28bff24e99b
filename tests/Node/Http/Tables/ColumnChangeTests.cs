using RaftCluster.Tests.Node.Features.Sites;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Http.Tables;

/// <summary>Changes of single columns, and the changes of a definition that depend on its rows.</summary>
public sealed class ColumnChangeTests
{
    private const string Both = """ "columns":[{"name":"n","type":"number"},{"name":"s","type":"string"}] """;
    private const string S = $"{Table}/columns/s";
    private const string Required = """{"type":"string"}""";
    private const string Nullable = """{"type":"string","nullable":true}""";

    [Theory]
    [InlineData(""","maxRows":7""")]
    [InlineData(""","leaderless":{"ttl":"1h","w":1}""")]
    [InlineData(""","leaderless":{"n":1,"partitions":2}""")]
    public async Task Column_is_added_and_dropped_and_the_rest_of_the_definition_stays(string settings)
    {
        await using var node = await StartAsync(settings);
        var before = (await node.GetAsync(Table)).Text;

        var added = await node.SendAsync("PUT", $"{Table}/columns/a%2Fb", """{"type":"number","default":5}""");
        var again = await node.SendAsync("PUT", $"{Table}/columns/a%2Fb", """{"type":"number","default":5}""");

        Assert.Equal((201, 200, (await node.GetAsync(Table)).Text), (added.Status, again.Status, added.Text));
        Assert.Equal("""{"n":1,"s":"old","a/b":5}""", await RowAsync(node));
        Assert.Equal(before, (await node.SendAsync("DELETE", $"{Table}/columns/a%2Fb")).Text);
        Assert.Equal(404, (await node.SendAsync("DELETE", $"{Table}/columns/a%2Fb")).Status);
    }

    [Fact]
    public async Task Added_column_shows_no_value_from_before_a_drop()
    {
        await using var node = await StartAsync();
        var puts = Enumerable
            .Range(0, 600)
            .Select(n => $$"""{"op":"put","table":"t","key":"{{n}}","value":{"n":1,"s":"old"} }""");
        await node.WriteAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
        await node.WriteAsync("DELETE", S, null);
        Assert.Equal(409, (await node.SendAsync("PUT", S, Required)).Status);

        Assert.Equal(201, (await node.SendAsync("PUT", S, """{"type":"string","default":"new"}""")).Status);

        var found = await node.GetAsync($"{Table}/rows?where=s:eq:new&count=true");
        Assert.Equal(601, found.Json.GetProperty("count").GetInt32());
    }

    [Theory]
    [InlineData(""","leaderless":{}""")]
    [InlineData(""","leaderless":{},"conflicts":"merge" """)]
    [InlineData(""","sites":["eu","us"]""")]
    public async Task Table_whose_rows_the_leader_does_not_own_rejects_what_needs_them(string settings)
    {
        await using var node = await StartAsync(settings);
        await node.WriteAsync("PUT", S, Nullable);
        Assert.Equal(409, (await node.SendAsync("PUT", S, Required)).Status);
        await node.WriteAsync("DELETE", S, null);

        Assert.Equal(409, (await node.SendAsync("PUT", S, Nullable)).Status);
        Assert.Equal(201, (await node.SendAsync("PUT", $"{Table}/columns/other", Nullable)).Status);
    }

    [Fact]
    public async Task Definition_from_before_a_drop_is_accepted_while_every_row_fits()
    {
        await using var node = await StartAsync();
        await node.WriteAsync("DELETE", S, null);
        await node.SetAsync("b", """{"n":2}""");
        Assert.Equal(409, (await node.TryRedefineAsync(Table, $"{{{Both}}}")).Status);
        await node.SetAsync("b", null);
        var tag = (await node.GetAsync(Table))["ETag"];

        await node.WriteAsync("PUT", Table, $"{{{Both}}}", $"If-Match: {tag}", "Idempotency-Key: k");

        Assert.Equal("""{"n":1,"s":"old"}""", await RowAsync(node));
    }

    [Theory]
    [InlineData("", ""","default":1""", "1")]
    [InlineData("", "", "null")]
    [InlineData(""","leaderless":{}""", ""","default":1""", "1")]
    [InlineData(""","sites":["eu","us"]""", ""","default":1""", "1")]
    public async Task Undone_drop_shows_old_rows_as_before(string settings, string firstDefault, string shown)
    {
        const string X = $"{Table}/columns/x";
        const string Later = """{"name":"x","type":"number","nullable":true,"default":2}""";
        await using var node = await StartAsync(settings);
        await node.WriteAsync("PUT", X, $$"""{"type":"number","nullable":true{{firstDefault}}}""");
        await node.WriteAsync("PUT", X, Later);
        await node.WriteAsync("DELETE", X, null);
        await node.WriteAsync("PUT", Table, $"{{{Both}{settings}}}");

        await node.WriteAsync("PUT", Table, $"{{{Both[..^2]},{Later}]{settings}}}");

        Assert.Equal($$"""{"n":1,"s":"old","x":{{shown}}}""", await RowAsync(node));

        // A single column is always a new one.
        await node.WriteAsync("DELETE", X, null);
        await node.WriteAsync("PUT", X, Later);
        Assert.Equal("""{"n":1,"s":"old","x":2}""", await RowAsync(node));
    }

    [Theory]
    [InlineData(""","leaderless":{}""")]
    [InlineData(""","sites":["eu","us"]""")]
    public async Task Text_that_can_not_be_converted_does_not_return_as_a_time(string settings)
    {
        var asTime =
            $$"""{"columns":[{"name":"s","type":"string","format":"date-time","nullable":true}]{{settings}}}""";
        await using var node = await StartAsync(settings);
        await node.SetAsync("b", """{"n":1,"s":"2027-03-01T11:00:00+01:00"}""");
        await node.WriteAsync("DELETE", S, null);

        var rejected = await node.TryRedefineAsync(Table, asTime);

        Assert.Contains("may still have plain strings", rejected.Text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(1, 409, 201)]
    [InlineData(2, 200, 400)]
    public async Task Either_a_racing_null_or_the_required_column_is_rejected(int proposal, int ofChange, int ofWrite)
    {
        await using var node = await StartAsync();
        await node.WriteAsync("PUT", S, Nullable);
        Task<Answer>? write = null;
        var (proposals, resume) = (0, new TaskCompletionSource());

        // The change proposes twice: once to hold the writes, and then the definition. The write is prepared before
        // the first, or is sent between the two and has come back once.
        if (proposal == 1)
        {
            var prepared = new TaskCompletionSource();
            node.Consensus.BeforeProposal = async () =>
            {
                if (prepared.TrySetResult())
                {
                    await resume.Task;
                }
                else if (resume.TrySetResult())
                {
                    await write!;
                }
            };
            write = node.SendAsync("PUT", $"{Table}/rows/b", """{"n":2}""");
            await prepared.Task;
        }
        else
        {
            node.Consensus.BeforeProposal = async () =>
            {
                var count = Interlocked.Increment(ref proposals);
                if (count == 2)
                {
                    write = node.SendAsync("PUT", $"{Table}/rows/b", """{"n":2}""");
                    await Task.WhenAny(resume.Task, write);
                }
                else if (count == 4)
                {
                    resume.SetResult();
                }
            };
        }

        var change = await node.SendAsync("PUT", S, Required);

        Assert.Equal((ofChange, ofWrite), (change.Status, (await write!).Status));
        await node.SetAsync("c", """{"n":3,"s":"goes on"}""");
    }

    [Fact]
    public async Task Concurrent_additions_keep_each_other()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using (leader)
        await using (follower)
        {
            await leader.WriteAsync("PUT", Table, """{"columns":[]}""");

            var answers = await Task.WhenAll(
                Enumerable.Range(0, 8).Select(n => follower.SendAsync("PUT", $"{Table}/columns/c{n}", Required))
            );

            Assert.All(answers, answer => Assert.Equal(201, answer.Status));
            Assert.Equal(8, (await leader.GetAsync(Table)).Json.GetProperty("columns").GetArrayLength());
        }
    }

    private static async Task<string> RowAsync(TestNode node) => (await node.GetAsync($"{Table}/rows/a")).Text;

    private static async Task<TestNode> StartAsync(string settings = "")
    {
        var node = settings.Contains("sites", StringComparison.Ordinal)
            ? await TestSites.StartAsync("eu")
            : await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, $"{{{Both}{settings}}}");
        await node.SetAsync("a", """{"n":1,"s":"old"}""");
        return node;
    }
}
