using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>A large write is made cheap or is split. A transaction that parses too much is rejected.</summary>
public sealed class LargeWriteTests
{
    private const string DeleteAll = """{"op":"deleteRange","prefix":"a"}""";
    private const string PutOne = """{"op":"put","key":"a0010","value":"new"}""";
    private const string Patch = """{"op":"patch","table":"t","value":{"n":1},"key":"KEY"}""";
    private const string Add = """{"op":"add","table":"t","column":"n","key":"KEY"}""";
    private const string Compare = """{"table":"t","column":"n","value":0,"key":"KEY"}""";
    private const string UploadedRow = """{"table":"t","base":{"n":0},"value":{"n":1},"key":"KEY"}""";
    private const string UploadedWrite = $$"""{"id":"KEY","rows":[{{UploadedRow}}]}""";

    [Theory]
    [InlineData("/v1/txn", $$"""{"then":[{{DeleteAll}},{{PutOne}}]}""", "a0010")]
    [InlineData(
        "/v1/txn",
        $$"""{"if":[{"key":"b","exists":true}],"then":[],"else":[{{DeleteAll}},{{PutOne}}]}""",
        "a0010"
    )]
    [InlineData("/v1/batch", $$"""{"items":[{"then":[{{DeleteAll}},{{PutOne}}]}]}""", "a0010")]
    [InlineData(
        "/v3/kv/txn",
        """{"success":[{"request_delete_range":{"key":"YQ==","range_end":"Yg=="}},{"request_put":{"key":"Yg=="}}]}""",
        "b"
    )]
    public async Task Range_beside_a_put_is_cleared(string path, string body, string left)
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.Do([.. Enumerable.Range(0, 1_200).Select(static at => Put($"a{at:d4}"))]);

        var done = await node.SendAsync("POST", path, body);

        Assert.Matches("\"deleted\": ?\"?1200", done.Text);
        Assert.Equal([left], node.Store.Keys(KeyRange.All));
        Assert.False(node.Store.IsSettled);
    }

    [Theory]
    [InlineData("then", Patch)]
    [InlineData("else", Patch)]
    [InlineData("then", Add)]
    [InlineData("if", Compare)]
    public async Task Transaction_that_parses_over_4_MiB_is_rejected(string part, string item)
    {
        await using var node = await StartWithLongRowsAsync();
        var before = node.Store.Applied.Revision;

        var rejected = await TransactAsync("abcde");

        Assert.Equal((413, before), (rejected.Status, node.Store.Applied.Revision));
        Assert.Contains("more than 4 MiB of stored rows", rejected.Text, StringComparison.Ordinal);
        Assert.Equal(200, (await TransactAsync("abcd")).Status);

        Task<Answer> TransactAsync(string keys)
        {
            var parts = new Dictionary<string, string>
            {
                ["if"] = """{"key":"absent","exists":false}""",
                ["then"] = PutOne,
                [part] = ForEach(keys, item),
            };
            var members = parts.Select(static each => $"\"{each.Key}\":[{each.Value}]");
            return node.SendAsync("POST", "/v1/txn", "{" + string.Join(',', members) + "}");
        }
    }

    [Theory]
    [InlineData("abcd", "abcd", 200)]
    [InlineData("aaaaaaaaaaaaaaaaaaaabbb", "a", 200)]
    [InlineData("ababa", "a", 413)]
    [InlineData("a", "aaaaaaaaaaaaaaaa", 200)]
    [InlineData("a", "aaaaaaaaaaaaaaaaa", 413)]
    public async Task Each_parse_counts_and_one_row_may_be_parsed_16_times(string compared, string patched, int status)
    {
        await using var node = await StartWithLongRowsAsync();
        var body = $$"""{"if":[{{ForEach(compared, Compare)}}],"then":[{{ForEach(patched, Patch)}}]}""";

        var answer = await node.SendAsync("POST", "/v1/txn", body, "Raft-Wait: 60s");

        Assert.Equal(status, answer.Status);
    }

    [Fact]
    public async Task Batch_is_split_and_only_an_item_that_parses_too_much_fails()
    {
        await using var node = await StartWithLongRowsAsync();
        var before = node.Store.Applied.Revision;
        var appliedAtProposal = new List<long>();
        var firstFour = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        node.Consensus.BeforeProposal = () =>
        {
            appliedAtProposal.Add(node.Store.Applied.Revision - before);
            if (appliedAtProposal.Count == 4)
            {
                firstFour.SetResult();
            }

            return firstFour.Task;
        };
        var body = $$"""{"items":[{{ForEach("abcde", Patch)}},{"then":[{{ForEach("abcde", Patch)}}]}]}""";

        var answer = await node.SendAsync("POST", "/v1/batch", body, "Raft-Wait: 60s");

        Assert.Equal((200, before + 5), (answer.Status, node.Store.Applied.Revision));
        Assert.Equal([0L, 0, 0, 0, 4], appliedAtProposal);
        Assert.Contains("more than 4 MiB of stored rows", answer.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Many_short_rows_are_written_and_deleted_beside_two_indexes()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.IndexAsync("s", unique: false, "s");
        await node.IndexAsync("n", unique: false, "n");
        await node.FillAsync("k", 1_000, static at => $$"""{"s":"{{at}}","n":{{at}}}""");
        var keys = Enumerable.Range(0, 1_000).Select(static at => $"k{at:d4}").ToList();

        var patched = await node.TransactAsync(keys.Select(static key => With(key, Patch)));
        var added = await node.TransactAsync(keys.Select(static _ => With("k0000", Add)));
        var deleted = await node.SendAsync("DELETE", "/v1/tables/t/rows?prefix=k");

        Assert.Equal((200, 200, 200), (patched.Status, added.Status, deleted.Status));
    }

    [Theory]
    [InlineData("DELETE", "/v1/kv?prefix=a", null)]
    [InlineData("POST", "/v3/kv/deleterange", """{"key":"YQ==","range_end":"Yg=="}""")]
    public async Task Range_of_2000_rows_with_a_ttl_is_deleted(string method, string path, string? body)
    {
        await using var node = await TestNode.LeaderAsync();
        foreach (var chunk in Enumerable.Range(0, 2_000).Chunk(1_000))
        {
            var puts = chunk.Select(static at => $$"""{"op":"put","key":"a{{at}}","value":"v","ttl":"1h"}""");
            Assert.Equal(200, (await node.TransactAsync(puts)).Status);
        }

        Assert.Equal(200, (await node.SendAsync(method, path, body)).Status);
        Assert.Empty(node.Store.Keys(KeyRange.All));
    }

    [Fact]
    public async Task Device_must_split_an_upload_unless_it_is_a_single_write()
    {
        await using var node = await StartWithLongRowsAsync();
        var oneWrite = $$"""{"id":"w","rows":[{{ForEach("abcde", UploadedRow)}}]}""";

        Assert.Equal(413, await UploadAsync(node, number: 1, ForEach("abcde", UploadedWrite)));
        Assert.Equal(409, await UploadAsync(node, number: 7, ForEach("abcde", UploadedWrite)));
        Assert.Equal(200, await UploadAsync(node, number: 1, ForEach("abcd", UploadedWrite)));
        Assert.Equal(200, await UploadAsync(node, number: 2, oneWrite));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Retry_of_an_admitted_upload_passes_after_its_rows_grew(bool isApplied)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", "{}");
        var writes = ForEach("abcde", UploadedWrite);
        node.Consensus.Answer = _ => isApplied ? null : new Proposal.Unknown("no majority has responded");
        Assert.Equal(isApplied ? 200 : 504, await UploadAsync(node, number: 1, writes));
        node.Consensus.Answer = null;
        PutLongRows(node);

        Assert.Equal(200, await UploadAsync(node, number: 1, writes));
    }

    private static async Task<int> UploadAsync(TestNode node, int number, string writes)
    {
        var body = $$"""{"device":"d","number":{{number}},"writes":[{{writes}}]}""";
        return (await node.SendAsync("POST", "/v1/uploads", body)).Status;
    }

    private static string With(string key, string item) => item.Replace("KEY", key, StringComparison.Ordinal);

    /// <remarks><paramref name="keys"/>: Each character is a key.</remarks>
    private static string ForEach(string keys, string item) =>
        string.Join(',', keys.Select(key => With($"{key}", item)));

    private static async Task<TestNode> StartWithLongRowsAsync()
    {
        var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", "{}");
        PutLongRows(node);
        return node;
    }

    /// <summary>Four of these rows are within the limit, and five are not.</summary>
    private static void PutLongRows(TestNode node)
    {
        var value = $$"""{"n":0,"text":"{{new string('x', 1_000_000)}}"}""";
        node.Consensus.Do([.. "abcde".Select(key => Put($"{key}", value, table: "t"))]);
    }
}
