using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.Sites;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;
using BoundFilter = RaftCluster.Node.Core.Tables.BoundFilter;

namespace RaftCluster.Tests.Node.Http.Tables;

/// <summary>Which rows a prefix, its bounds and a filter select.</summary>
public sealed class SelectionTests
{
    private const string Typed = """{"columns":[{"name":"s","type":"string"},{"name":"o","type":"object"}]}""";

    /// <summary>Members in which a search for the name v may stop too early.</summary>
    private static readonly string[] _otherMembers =
    [
        """ "u":{"v":"a"}""",
        """ "u":"v","vv":["v",":"],"uv":3""",
        """ "u\"v":1""",
    ];

    [Theory, InlineData("asc", "0007 1507 3007 4507"), InlineData("desc", "4507 3007 1507 0007")]
    public async Task Filter_reads_each_row_once_across_slices(string order, string expected)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, "{}");
        var padding = new string('x', 1_000);
        foreach (var numbers in Enumerable.Range(0, 5_000).Chunk(500))
        {
            var puts = numbers.Select(n =>
                $$"""{"op":"put","table":"t","key":"{{n:d4}}","value":{"n":{{n % 1_500}},"p":"{{padding}}"} }"""
            );
            await node.WriteAsync("POST", "/v1/txn", $$"""{"then":[{{string.Join(',', puts)}}]}""");
        }

        var list = await node.GetAsync($"{Table}/rows?where=n:eq:7&order={order}");

        Assert.Equal((expected, 5_000), (string.Join(' ', list.Keys()), list.Json.GetProperty("scanned").GetInt32()));
    }

    [Theory]
    [InlineData("b/2", "", "b/2 b/3")]
    [InlineData("", "b/2", "b/1")]
    [InlineData("a", "d", "b/1 b/2 b/3")]
    [InlineData("c", "", "")]
    [InlineData("", "a/9", "")]
    public async Task Start_and_end_narrow_a_prefix(string start, string end, string expected)
    {
        string[] all = ["a/1", "b/1", "b/2", "b/3", "c/1"];
        var query = $"{Table}/rows?prefix=b/&start={start}&end={end}";
        var range = $$"""{"op":"deleteRange","table":"t","prefix":"b/","start":"{{start}}","end":"{{end}}"}""";
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, "{}");
        (string, string, string?)[] removals =
        [
            ("DELETE", query, null),
            ("POST", "/v1/txn", $$"""{"then":[{{range}}]}"""),
        ];
        foreach (var (verb, target, body) in removals)
        {
            await Task.WhenAll(all.Select(key => node.SetAsync(key, "{}")));
            Assert.Equal(expected, await KeysAsync(node, query));

            await node.WriteAsync(verb, target, body);

            Assert.Equal(string.Join(' ', all.Except(expected.Split(' '))), await KeysAsync(node, $"{Table}/rows"));
        }
    }

    [Theory]
    [InlineData(Typed, "s:eq:null", "a")]
    [InlineData(Typed, "o.city.name:eq:Oslo", "a")]
    [InlineData(Typed, "o.city.name:eq:null", "b")]
    [InlineData("{}", "o.city.name:eq:Oslo", "a")]
    [InlineData("{}", "o.city:gt:6", "b")]
    public async Task Filter_finds_the_text_null_and_members_of_objects(string definition, string filter, string keys)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", Table, definition);
        await node.SetAsync("a", """{"s":"null","o":{"city":{"name":"Oslo"}}}""");
        await node.SetAsync("b", """{"s":"Oslo","o":{"city":7}}""");

        Assert.Equal(keys, await KeysAsync(node, $"{Table}/rows?where={filter}"));
    }

    [Fact]
    public async Task Node_on_a_new_disk_judges_no_page_token_before_it_has_caught_up()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.SessionNonce = ulong.MaxValue;
        await node.PutAsync("a", "1");
        await node.PutAsync("b", "2");
        var page = $"/v1/kv?limit=1&after={(await node.GetAsync("/v1/kv?limit=1")).Json.GetProperty("next")}";

        (node.Consensus.SessionNonce, node.Consensus.IsCutOff) = (null, true);

        Assert.Equal(503, (await node.GetAsync(page, "Raft-Wait: 1ms")).Status);
    }

    [Fact]
    public void Shortcuts_of_a_filter_agree_with_the_comparison_of_conditions()
    {
        var values = """
            null true false 0 -0 0.0 1 1.0 10e-1 -1 2 9007199254740992 9007199254740993 1e999 2e999 1e-999 0.1
            0.10000000000000000001 "" "a" "\u0061" "a!" "ab" "a\"" "é" "\u00e9" "😀" "\uffff" "1" [] [1] {} {"v":"a"}
            """.Split([' ', '\n'], StringSplitOptions.RemoveEmptyEntries).Select(Encoding.UTF8.GetBytes).ToList();
        var cases =
            from value in values
            from operand in values
            from comparison in Enum.GetValues<Comparison>()
            from before in _otherMembers
            select (value, operand, comparison, before);

        foreach (var (value, operand, comparison, before) in cases)
        {
            byte[] row = [.. Encoding.UTF8.GetBytes($"{{{before},\"v\":"), .. value, (byte)'}'];
            Assert.True(
                JsonValues.Holds(value, comparison, operand)
                    == new BoundFilter(new("v"u8.ToArray(), Column: null, Path: []), comparison, operand).Accepts(row),
                $"{Encoding.UTF8.GetString(value)} {comparison} {Encoding.UTF8.GetString(operand)}"
            );
        }
    }

    private static async Task<string> KeysAsync(TestNode node, string target)
    {
        var page = (await node.GetAsync(target)).Json;
        return string.Join(' ', page.GetProperty("items").EnumerateArray().Select(row => row.GetProperty("key")));
    }
}
