using RaftCluster.Cli;
using RaftCluster.Node.Api;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary>Indexes and single columns at a prompt, on a node.</summary>
public sealed class IndexCommandTests : IAsyncLifetime
{
    private TestNode _node = null!;
    private IndexBuilder _builder = null!;
    private Prompt _prompt = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _builder = new IndexBuilder(_node.Services);
        _builder.Start();
        _prompt = new Prompt { Endpoints = _node.Self.Url.AbsoluteUri, Clock = TimeProvider.System };
        await RunAsync("table create users -c name:string -c logins:number=0");
        await RunAsync("""row put users a/1 {"name":"Zoe"}""");
        await RunAsync("""row put users a/2 {"name":"Ada","logins":17}""");
        await RunAsync("""row put users b/1 {"name":"Ada"}""");
    }

    public async ValueTask DisposeAsync()
    {
        await _builder.DisposeAsync();
        await _node.DisposeAsync();
    }

    [Fact]
    public async Task Index_is_made_listed_read_verified_and_dropped()
    {
        Assert.Equal("ready, 3 rows", await RunAsync("index create users by-name name logins"));

        Assert.Matches(@"^by-name\tready\t3\t\d+\t-\tname logins$", await RunAsync("index list users"));
        Assert.Equal("b/1\na/2\na/1", await RunAsync("row list users --index by-name --keys"));
        Assert.StartsWith("right; 3 rows", await RunAsync("index verify users by-name"), StringComparison.Ordinal);
        await RunAsync("table drop-column users name", ExitCodes.Rejected);
        await RunAsync("index drop users by-name");
        await RunAsync("index drop users by-name", ExitCodes.NotFound);
        await RunAsync("row list users --index by-name", ExitCodes.NotFound);
    }

    [Fact]
    public async Task Columns_of_an_index_may_be_separated_by_commas()
    {
        await RunAsync("index create users both name,logins");

        Assert.EndsWith("\tname logins", await RunAsync("index list users"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Definition_with_the_type_time_is_told_the_format()
    {
        await RunAsync("""table create t --definition {"columns":[{"name":"a","type":"time"}]}""", ExitCodes.Rejected);

        Assert.Contains("date-time", _prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Unique_index_names_duplicates_and_is_built_once_they_are_gone()
    {
        await RunAsync("index create users name name --unique", ExitCodes.Rejected);
        Assert.Contains("'a/2' and 'b/1'", _prompt.Error, StringComparison.Ordinal);

        Assert.Equal("a/2\tb/1", await RunAsync("index duplicates users name"));
        await RunAsync("row delete users b/1");
        await RunAsync("index create users name name --unique");
        await RunAsync("""row put users c {"name":"Ada"}""", ExitCodes.Rejected);
    }

    [Fact]
    public async Task Ensured_table_outlasts_an_older_deployment()
    {
        const string Ensure = "table ensure users -c email:string? --unique email --index top:name,logins";
        Assert.StartsWith(
            "column added: email (dry run)",
            await RunAsync($"{Ensure} --dry-run"),
            StringComparison.Ordinal
        );
        Assert.EndsWith("index created: email", await RunAsync(Ensure), StringComparison.Ordinal);
        Assert.Equal("unchanged", await RunAsync(Ensure));
        await RunAsync("index drop users email");

        await RunAsync("table create users -c name:string -c logins:number=0 --or-change", ExitCodes.Rejected);

        await RunAsync("table create users --max-rows 9 --or-change");
        await RunAsync("table drop-column users email");
        Assert.Contains("erased", _prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task One_column_is_added_or_dropped_and_the_others_stay()
    {
        await RunAsync("table add-column users seen:time?");
        await RunAsync("table drop-column users logins");
        await RunAsync("table drop-column users logins", ExitCodes.NotFound);

        Assert.EndsWith("name:string seen:time?", await RunAsync("table list"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Start_narrows_a_prefix() =>
        Assert.Equal("a/2", await RunAsync("row list users --prefix a/ --start a/2 --keys"));

    [Fact]
    public async Task Rows_are_sorted_and_printed_with_only_some_columns()
    {
        Assert.Equal("a/2\nb/1\na/1", await RunAsync("row list users --sort name --keys"));
        Assert.Equal(
            "key,logins,name\na/2,17,Ada",
            await RunAsync("row list users --sort logins --desc --limit 1 --columns logins,name --csv")
        );
        Assert.EndsWith(
            "\t{\"name\":\"Zoe\"}",
            await RunAsync("""row list users --limit 1 --columns ["name"]"""),
            StringComparison.Ordinal
        );
    }

    private async Task<string> RunAsync(string line, int exitCode = ExitCodes.Ok)
    {
        var code = await _prompt.RunAsync([.. line.Split(' '), "--timeout", "4m"]);
        Assert.True(code == exitCode, $"{line}: {code} {_prompt.Error}");
        return _prompt.Out.Trim();
    }
}
