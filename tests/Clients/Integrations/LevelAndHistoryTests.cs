using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Client;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Client.Examples;

namespace RaftCluster.Tests.Integrations;

/// <summary>Folders and the history of a row, in the client and in raftctl, against a node.</summary>
public sealed class LevelAndHistoryTests : NodeTests
{
    [Fact]
    public async Task Client_lists_rows_and_folders_across_pages()
    {
        await FillAsync();
        var level = new RangeQuery { Separator = "/", PageSize = 1 };

        var rows = await Client.Table("t").ListAsync(level, cancellation: Cancellation).ToListAsync(Cancellation);

        Assert.Equal(
            [("a/", true, ""), ("b", false, """{"n":1}""")],
            rows.Select(row => (row.Key, row.IsFolder, row.Text))
        );
        var typed = Client.Table("t", ExampleJson.Default.User);
        await Assert.ThrowsAsync<ArgumentException>(() => typed.ListPageAsync(level, cancellation: Cancellation));
    }

    [Fact]
    public async Task Client_follows_the_pages_of_a_history()
    {
        var large = new string('x', 300_000);
        await PutAsync("k", "\"one\"", "text/plain");
        await PutAsync("k", large);
        await Client.DeleteAsync("k", cancellation: Cancellation);

        var items = await Client.HistoryAsync("k", cancellation: Cancellation).ToListAsync(Cancellation);

        Assert.Equal([ChangeKind.Delete, ChangeKind.Update, ChangeKind.Insert], items.Select(item => item.Kind));
        Assert.Null(items[0].Value);
        Assert.Equal(large, items[1].Value!.Text);
        Assert.Equal(("\"one\"", "text/plain"), (items[2].Value!.Text, items[2].Value!.ContentType));
        Assert.All(items, item => Assert.NotNull(item.At));
        await Assert.ThrowsAnyAsync<RaftClusterException>(() =>
            Client.Table("none").HistoryPageAsync("k", cancellation: Cancellation)
        );
    }

    [Fact]
    public async Task Raftctl_lists_folders_in_each_form()
    {
        await FillAsync();
        await PutAsync("x/1", "v");

        Assert.Equal("x/\n", (await RunAsync(ExitCodes.Ok, "list --separator / --keys")).Out);
        var json = await RunAsync(ExitCodes.Ok, "row list t --separator / --json");
        Assert.True(JsonElement.Parse(json.Lines[0]).GetProperty("folder").GetBoolean());
        Assert.Equal(1, JsonElement.Parse(json.Lines[1]).GetProperty("value").GetProperty("n").GetInt32());
        var table = await RunAsync(ExitCodes.Ok, "row list t --separator /", isInteractive: true);
        Assert.Single(table.Lines, line => line.Contains("a/", StringComparison.Ordinal));
        await RunAsync(ExitCodes.Usage, "row list t --separator / --csv");
    }

    [Fact]
    public async Task Raftctl_lists_versions_and_says_where_the_history_ends()
    {
        await PutAsync("k", "one");
        var oldest = (await Leader.PutAsync("other", "v")).Revision;
        await Client.DeleteAsync("k", cancellation: Cancellation);
        await PutAsync("k", "two\tlines");
        await Client.CompactAsync(oldest, Cancellation);

        var all = await RunAsync(ExitCodes.Ok, "history k");

        const string Time = @"\d{4}-[-\dT:.]+Z";
        Assert.Matches(
            $@"^\d+\t{Time}\tinsert\t1\ttwo\\tlines\n\d+\t{Time}\tdelete\t-\t\n\d+\t-\tinsert\t1\tone\n$",
            all.Out
        );
        Assert.Contains($"before revision {oldest} was compacted", all.Error, StringComparison.Ordinal);
        var newest = await RunAsync(ExitCodes.Ok, "history k --limit 1 --json");
        Assert.Equal("two\tlines", JsonElement.Parse(newest.Out).GetProperty("value").GetString());
        Assert.DoesNotContain("compacted", newest.Error, StringComparison.Ordinal);
        await RunAsync(ExitCodes.NotFound, "history never");
    }

    [Fact]
    public async Task Raftctl_shows_the_versions_of_a_row_as_json()
    {
        await FillAsync();

        var line = JsonElement.Parse((await RunAsync(ExitCodes.Ok, "row history t a/1 --json")).Out);

        Assert.Equal("insert", line.GetProperty("op").GetString());
        Assert.Equal("""{"n":1}""", line.GetProperty("value").GetRawText());
    }

    private async Task FillAsync()
    {
        await Leader.SendAsync("PUT", "/v1/tables/t", """{"columns":[{"name":"n","type":"number"}]}""");
        foreach (var key in (string[])["a/1", "a/2", "b"])
        {
            await Leader.SendAsync("PUT", $"/v1/tables/t/rows/{key}", """{"n":1}""");
        }
    }

    private async Task<Prompt> RunAsync(int exitCode, string command, bool isInteractive = false)
    {
        var prompt = new Prompt { Endpoints = Url.ToString(), IsInteractive = isInteractive };
        var exited = await prompt.RunAsync(command.Split(' '));
        Assert.True(exited == exitCode, $"{command}: {exited} {prompt.Error}");
        return prompt;
    }
}
