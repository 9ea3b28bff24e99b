using System.Text;
using System.Text.Json;
using RaftCluster.Tests.Node.Platform.Security;

namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>Lists with a separator. A key's bytes are written as Latin-1 here, and a folder is in brackets.</summary>
public sealed class KeyLevelTests
{
    [Theory]
    [InlineData("separator=/", "[/] a [a/] a0 b::c b::d")]
    [InlineData("separator=/&order=desc", "b::d b::c a0 [a/] a [/]")]
    [InlineData("separator=/&prefix=a", "a [a/] a0")]
    [InlineData("separator=/&prefix=a/", "a/ a/1 [a/2/]")]
    [InlineData("separator=/&start=a/2&end=b", "[a/] a0")]
    [InlineData("separator=::&prefix=b", "[b::]")]
    [InlineData("separator=::&prefix=b:", "b::c b::d")]
    [InlineData("separator=/&prefix=x", "")]
    public async Task Every_kind_of_table_lists_each_folder_once(string query, string expected)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/led", "{}");
        await node.SendAsync("PUT", "/v1/tables/leaderless", """{"leaderless":{}}""");
        foreach (var path in (string[])["/v1/kv", "/v1/tables/led/rows", "/v1/tables/leaderless/rows"])
        {
            foreach (var key in "/x a a/ a/1 a/2/x a/2/y a0 b::c b::d".Split(' '))
            {
                Assert.Equal(201, (await node.SendAsync("PUT", $"{path}/{Escape(key)}", "{}")).Status);
            }

            Assert.Equal(expected, await ListAsync(node, $"{path}?{query}"));
            Assert.Equal(expected, await ListAsync(node, $"{path}?{query}&limit=1"));
        }
    }

    [Fact]
    public async Task Random_levels_of_binary_keys_match_a_model_now_and_earlier()
    {
        var random = new Random(1);
        await using var node = await TestNode.LeaderAsync();
        var earlier = Enumerable.Range(0, 60).Select(_ => Word(1, 5)).Distinct().ToArray();
        var revision = (await ChangeAsync(node, puts: earlier, deletes: [])).Revision;
        var deleted = earlier.Where(_ => random.Next(3) > 0).ToArray();
        var added = Enumerable.Range(0, 15).Select(_ => Word(1, 5)).Except(earlier).ToArray();
        await ChangeAsync(node, added, deleted);

        for (var round = 0; round < 60; round++)
        {
            var (prefix, separator, start) = (Word(0, 1), Word(1, 2), round % 3 == 0 ? Word(1, 3) : "");
            var (isEarlier, isDescending) = (random.Next(2) == 0, random.Next(2) == 0);
            var expected = (isEarlier ? earlier : earlier.Except(deleted).Concat(added))
                .Where(key =>
                    key.StartsWith(prefix, StringComparison.Ordinal) && string.CompareOrdinal(key, start) >= 0
                )
                .Order(StringComparer.Ordinal)
                .Select(key =>
                    key.IndexOf(separator, prefix.Length, StringComparison.Ordinal) is >= 0 and var at
                        ? $"[{key[..(at + separator.Length)]}]"
                        : key
                )
                .Distinct();
            var target =
                $"/v1/kv?prefix={Escape(prefix)}&separator={Escape(separator)}&start={Escape(start)}"
                + $"&limit={random.Next(1, 9)}{(isEarlier ? $"&rev={revision}" : "")}{(isDescending ? "&order=desc" : "")}";

            Assert.Equal(
                (target, string.Join(' ', isDescending ? expected.Reverse() : expected)),
                (target, await ListAsync(node, target))
            );
        }

        string Word(int min, int max) => new(random.GetItems("a/\u0001\u00ff".AsSpan(), random.Next(min, max + 1)));
    }

    [Fact]
    public async Task Folder_is_an_item_without_a_value_in_json_lines_too()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a/1?ttl=1h", "v");
        await node.PutAsync("a/2", "v");

        var lines = await node.GetAsync("/v1/kv?separator=/&limit=1", "Accept: application/x-ndjson");

        Assert.Equal("""{"key":"a/","folder":true,"revision":0,"created":0,"version":0}""" + "\n", lines.Text);
        Assert.Null(lines["Raft-Next"]);
    }

    [Fact]
    public async Task Folder_whose_rows_are_all_overdue_does_not_show()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("gone/1?ttl=1h", "v");
        await node.PutAsync("kept/1?ttl=1h", "v");
        await node.PutAsync("kept/2", "v");

        node.Consensus.UnixNow = 2 * TimeSpan.MicrosecondsPerHour;

        Assert.Equal("[kept/]", await ListAsync(node, "/v1/kv?separator=/"));
    }

    [Theory, InlineData("asc"), InlineData("desc")]
    public async Task List_reads_one_row_of_a_folder(string order)
    {
        await using var node = await GuardedNode.StartAsync();
        await ChangeAsync(node, [.. Enumerable.Range(0, 500).Select(at => $"big/{at:D3}{new string('x', 100)}")]);
        var token = await node.MakeTokenAsync("web", "{'role':'read','limits':{'readBytes':1000000}}");

        var level = await node.DoAsync($"GET /v1/kv?separator=/&order={order}", token);

        Assert.Equal(["[big/]"], ItemsOf(level));
        var callers = (await node.DoAsync("GET /v1/node/callers")).Json.GetProperty("items").EnumerateArray();
        var web = callers.Single(static caller => caller.GetProperty("name").ValueEquals("web"));
        Assert.InRange(web.GetProperty("readBytes").GetInt64(), 0, 5000);
    }

    [Fact]
    public async Task Limited_token_sees_no_folder_outside_its_prefix()
    {
        await using var node = await GuardedNode.StartAsync();
        await ChangeAsync(node, ["app/a/1", "other/1"]);
        var token = await node.MakeTokenAsync("app", "{'role':'read','on':['kv/app/']}");

        Assert.Equal(["[app/a/]"], ItemsOf(await node.DoAsync("GET /v1/kv?separator=/&prefix=app/", token)));
        Assert.Equal(["[app/]"], ItemsOf(await node.DoAsync("GET /v1/kv?separator=/&start=app/&end=app0", token)));
        Assert.Equal(403, (await node.SendAsync("GET /v1/kv?separator=/", token)).Status);
    }

    [Fact]
    public async Task Leaderless_folder_longer_than_a_page_of_replicas_shows_once()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", """{"leaderless":{}}""");
        foreach (var key in "a b/1 b/2 b/3 b/4 b/5 b/6 c".Split(' '))
        {
            await node.SendAsync("PUT", $"/v1/tables/t/rows/{key}", $$"""{"v":"{{new string('v', 400_000)}}"}""");
        }

        Assert.Equal("a [b/] c", await ListAsync(node, "/v1/tables/t/rows?separator=/&keys=true"));
        Assert.Equal("c [b/] a", await ListAsync(node, "/v1/tables/t/rows?separator=/&keys=true&order=desc"));
    }

    [Theory, InlineData("count=true"), InlineData("where=n:eq:1"), InlineData("index=i"), InlineData("sort=n")]
    public async Task Separator_is_rejected_with_what_needs_every_row(string other)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/tables/t", "{}");

        var answer = await node.GetAsync($"/v1/tables/t/rows?separator=/&{other}");

        Assert.Equal((400, "separator"), (answer.Status, answer.Field));
    }

    [Fact]
    public async Task Page_token_of_another_separator_is_rejected()
    {
        await using var node = await TestNode.LeaderAsync();
        await ChangeAsync(node, puts: ["a/1", "a/2", "b"], deletes: []);
        var next = (await node.GetAsync("/v1/kv?separator=/&limit=1")).Json.GetProperty("next").GetString();

        Assert.Equal("after", (await node.GetAsync($"/v1/kv?after={next}")).Field);
        Assert.Equal("after", (await node.GetAsync($"/v1/kv?separator=:&after={next}")).Field);
    }

    private static string Escape(string key) => string.Concat(key.Select(static letter => $"%{(int)letter:x2}"));

    private static Task<Answer> ChangeAsync(TestNode node, string[] puts, string[] deletes) =>
        node.SendAsync("POST", "/v1/txn", TransactionOf(puts, deletes));

    private static Task<Answer> ChangeAsync(GuardedNode node, string[] puts) =>
        node.DoAsync($"POST /v1/txn {TransactionOf(puts, deletes: [])}");

    private static string TransactionOf(string[] puts, string[] deletes)
    {
        var steps = puts.Select(static key => $$"""{"op":"put","key64":"{{Base64(key)}}","value":"v"}""")
            .Concat(deletes.Select(static key => $$"""{"op":"delete","key64":"{{Base64(key)}}"}"""));
        return $$"""{"then":[{{string.Join(',', steps)}}]}""";

        static string Base64(string key) => Convert.ToBase64String(Encoding.Latin1.GetBytes(key));
    }

    /// <summary>The items of all pages.</summary>
    private static async Task<string> ListAsync(TestNode node, string target)
    {
        List<string> items = [];
        string? next = null;
        do
        {
            var page = await node.GetAsync(next is null ? target : $"{target}&after={next}");
            Assert.True(page.Status == 200, page.Text);
            items.AddRange(ItemsOf(page));
            next = page.Json.GetProperty("next").GetString();
        } while (next is not null);

        return string.Join(' ', items);
    }

    private static string[] ItemsOf(Answer page) => [.. page.Json.GetProperty("items").EnumerateArray().Select(NameOf)];

    private static string NameOf(JsonElement item)
    {
        var key = item.TryGetProperty("key64", out var bytes)
            ? Encoding.Latin1.GetString(bytes.GetBytesFromBase64())
            : item.GetProperty("key").GetString()!;
        return item.TryGetProperty("folder", out _) ? $"[{key}]" : key;
    }
}
