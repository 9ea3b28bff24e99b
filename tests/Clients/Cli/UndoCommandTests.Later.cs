using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary>What an undo leaves, and how it says so.</summary>
public sealed partial class UndoCommandTests
{
    [Fact]
    public async Task Row_with_a_later_write_stays_until_also_written()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.FillAsync("k", 3, static _ => """{"n":5}""");
        var before = node.Store.Applied.Revision;
        await node.FillAsync("k", 3, static _ => """{"n":0}""");
        await node.RowAsync("k0000", """{"n":0}""");
        await node.RowAsync("k0001", """{"n":0,"s":"waived"}""");
        var until = $"--until-revision {before + 1}";

        var preview = await UndoAsync(node, before, ExitCodes.Ok, until);
        var kept = await UndoAsync(node, before, ExitCodes.Rejected, $"{until} --yes");

        Assert.Contains("--also-written", preview.Out, StringComparison.Ordinal);
        Assert.Contains("k0001: n (still has a wrong value)", kept.Out, StringComparison.Ordinal);
        Assert.Contains("--also-written", kept.Error, StringComparison.Ordinal);
        Assert.Equal("k0002", await node.KeysAsync("where=n:eq:5"));
        await UndoAsync(node, before, ExitCodes.Ok, $"{until} --also-written --yes");
        Assert.Equal("k0000 k0001 k0002", await node.KeysAsync("where=n:eq:5"));
        Assert.Equal("k0001", await node.KeysAsync("where=s:eq:waived"));
    }

    [Theory, InlineData("", ExitCodes.Rejected, "bad"), InlineData(" --also-written", ExitCodes.Ok, "ok")]
    public async Task Key_whose_wrong_value_was_put_again_stays(string option, int code, string value)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.WriteAsync("PUT", "/v1/kv/a", "ok");
        var before = node.Store.Applied.Revision;
        await node.WriteAsync("PUT", "/v1/kv/a", "bad");
        await node.WriteAsync("PUT", "/v1/kv/a", "bad");
        var prompt = new Prompt { Endpoints = node.Self.Url.AbsoluteUri };
        var words = $"undo --prefix a --to-revision {before} --until-revision {before + 1} --yes{option}";

        Assert.Equal(code, await prompt.RunAsync(words.Split(' ')));

        Assert.Equal(value, (await node.GetAsync("/v1/kv/a")).Text);
    }

    [Theory, InlineData("", ExitCodes.Rejected, 0), InlineData(" --also-written", ExitCodes.Ok, 5)]
    public async Task Row_that_is_written_during_the_undo_stays(string option, int code, int value)
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("a", """{"n":5}""");
        var before = node.Store.Applied.Revision;
        await node.RowAsync("a", """{"n":0}""");
        node.Consensus.BeforeProposal = () => PatchFirstAsync(node, "a", """{"n":0}""");

        await UndoAsync(node, before, code, $"--until-revision {before + 1} --yes{option}");

        Assert.Equal("a", await node.KeysAsync($"where=n:eq:{value}"));
    }

    [Fact]
    public async Task Wrong_update_without_an_end_point_names_that_option()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("a", """{"n":5}""");
        var before = node.Store.Applied.Revision;
        await node.RowAsync("a", """{"n":0}""");

        var left = await UndoAsync(node, before, ExitCodes.Rejected, "--yes");
        var late = await UndoAsync(node, before + 1, ExitCodes.Ok, "--yes");

        Assert.Contains("a: written", left.Out, StringComparison.Ordinal);
        Assert.Contains("--until-time", left.Error, StringComparison.Ordinal);
        Assert.Contains("specify an earlier point", late.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Dropped_column_comes_back_by_the_printed_steps()
    {
        await using var node = await IndexedTable.StartAsync(""",{"name":"h","type":"number","nullable":true}""");
        await node.RowAsync("a", """{"h":7}""");
        await node.RowAsync("b", """{"h":7}""");
        var before = node.Store.Applied.Revision;
        await node.WriteAsync("DELETE", "/v1/tables/t/columns/h");
        await node.RowAsync("b", "{}");

        var left = await UndoAsync(node, before, ExitCodes.Rejected, "--yes");

        Assert.Contains("raftctl table add-column t 'h:number?'", left.Error, StringComparison.Ordinal);
        var prompt = new Prompt { Endpoints = node.Self.Url.AbsoluteUri };
        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("table", "add-column", "t", "h:number?"));
        var again = await UndoAsync(node, before, ExitCodes.Rejected, $"--until-revision {before + 1} --yes");
        Assert.Contains("back, undo with \"--column 'h' --overwrite", again.Error, StringComparison.Ordinal);
        await UndoAsync(node, before, ExitCodes.Ok, "--column h --overwrite --yes");
        Assert.Equal("a b", await node.KeysAsync("where=h:eq:7"));
    }

    [Fact]
    public async Task Preview_shows_a_relative_time_in_utc()
    {
        await using var node = await IndexedTable.StartAsync();
        await node.RowAsync("a", """{"n":5}""");
        var clock = new ZonedClock(node.Time.GetUtcNow().AddMinutes(10));
        var (text, json) = (Prompt(), Prompt());

        Assert.Equal(ExitCodes.Ok, await text.RunAsync("undo", "--table", "t", "--to-time", "10m ago"));
        Assert.Equal(ExitCodes.Ok, await json.RunAsync("undo", "--table", "t", "--to-time", "10m ago", "--json"));

        var instant = clock.GetUtcNow().AddMinutes(-10);
        Assert.Contains($"--to-time is {instant:s}.", text.Out, StringComparison.Ordinal);
        Assert.Equal(instant, JsonElement.Parse(json.Out).GetProperty("time").GetDateTimeOffset());

        Prompt Prompt() => new() { Endpoints = node.Self.Url.AbsoluteUri, Clock = clock };
    }
}
