using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary>A table with columns at a prompt, on a node.</summary>
public sealed class TablePromptTests : IAsyncLifetime
{
    private TestNode _node = null!;
    private Prompt _prompt = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        _prompt = new Prompt { Endpoints = _node.Self.Url.AbsoluteUri, Clock = TimeProvider.System };
        await RunAsync("table create users -c name:string -c logins:number=0");
        await RunAsync("""row put users a/1 {"name":"Zoe"}""");
        await RunAsync("""row put users a/2 {"name":"Ada","logins":17}""");
        await RunAsync("""row put users b/1 {"name":"Ada"}""");
    }

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task Piped_folders_have_no_revision_and_no_version()
    {
        await RunAsync("put a/1 x");

        await RunAsync("list --separator /");

        Assert.StartsWith("a/\t\t\t\n", _prompt.Out, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("n\n", "", ExitCodes.Interrupted)]
    [InlineData("", "", ExitCodes.Interrupted)]
    [InlineData("y\n", "", ExitCodes.Ok)]
    [InlineData("", " --yes", ExitCodes.Ok)]
    public async Task Change_that_drops_a_column_asks_on_a_terminal(string typed, string option, int exitCode)
    {
        _prompt = Terminal(typed);

        await RunAsync("table create users -c name:string --or-change" + option, exitCode);

        Assert.Contains("does not name: logins.", _prompt.Error, StringComparison.Ordinal);
        var row = await RunAsync("row get users a/2");
        Assert.Equal(exitCode != ExitCodes.Ok, row.Contains("logins", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("-c name:string")]
    [InlineData("""--definition {"columns":[{"name":"name","type":"string"}]}""")]
    public async Task Script_drops_a_column_only_with_yes(string definition)
    {
        await RunAsync($"table create users {definition} --or-change", ExitCodes.Rejected);
        Assert.Contains("--or-change --yes", _prompt.Error, StringComparison.Ordinal);
        Assert.Equal("""{"name":"Ada","logins":17}""", await RunAsync("row get users a/2"));

        await RunAsync($"table create users {definition} --or-change --yes");

        Assert.Contains("does not name: logins.", _prompt.Error, StringComparison.Ordinal);
        Assert.Equal("""{"name":"Ada"}""", await RunAsync("row get users a/2"));
    }

    [Fact]
    public async Task Old_script_brings_a_dropped_column_back_only_with_yes()
    {
        const string Old = "table create users -c name:string -c logins:number=0 --or-change";
        await RunAsync("table drop-column users logins");

        await RunAsync(Old, ExitCodes.Rejected);
        Assert.Equal("""{"name":"Ada"}""", await RunAsync("row get users a/2"));

        await RunAsync($"{Old} --yes");
        Assert.Equal("""{"name":"Ada","logins":17}""", await RunAsync("row get users a/2"));
    }

    [Fact]
    public async Task Script_adds_a_column_without_yes_and_narrows_it_only_with_it()
    {
        const string Change = "table create users -c name:string -c logins:number=0 --or-change -c note:";
        await RunAsync($"{Change}any?");

        await RunAsync($"{Change}string?", ExitCodes.Rejected);
        await RunAsync($"{Change}string? --yes");
    }

    [Fact]
    public async Task Terminal_gets_a_column_for_each_column_and_a_pipe_gets_json()
    {
        Assert.EndsWith(
            "\t1\t{\"name\":\"Ada\",\"logins\":0}",
            await RunAsync("row list users"),
            StringComparison.Ordinal
        );
        _prompt = Terminal("");

        await RunAsync("row list users");

        Assert.Matches(@"key\W+name\W+logins", _prompt.Lines[1]);
        Assert.Matches(@"a/2\W+Ada\W+17", _prompt.Lines[4]);
    }

    [Fact]
    public async Task Columns_that_do_not_fit_the_terminal_are_named()
    {
        await RunAsync(
            "table create wide " + string.Join(' ', Enumerable.Range(0, 60).Select(at => $"-c column{at}:number=0"))
        );
        await RunAsync("row put wide a {}");
        _prompt = Terminal("");

        Assert.Contains("column1", await RunAsync("row list wide"), StringComparison.Ordinal);
        Assert.Contains("column59; --json shows all", _prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rows_with_a_leader_are_added_to_and_deleted_by_prefix()
    {
        Assert.Equal("20", await RunAsync("row add users a/2 logins 3"));
        await RunAsync("row delete users --prefix a/");

        Assert.Equal("b/1", await RunAsync("row list users --keys"));
    }

    [Fact]
    public async Task Dropped_table_is_read_as_it_was_at_a_time()
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/tables?at=2030-01-31T13:04:00.0000000Z", 200, """{"revision":41,"items":[]}""")
            .On("GET", "/v1/tables/old?rev=41", 200, """{"maxRows":7}""")
            .On("GET", "/v1/tables/old/rows/a?rev=41", 200, """{"n":1}""", ("ETag", "\"3\""), ("Raft-Version", "1"));
        _prompt = new Prompt { Endpoints = node.Url, Clock = TimeProvider.System };
        const string At = " --at 2030-01-31T14:04:00+01:00";

        Assert.Contains("\"maxRows\":7", await RunAsync("table get old" + At), StringComparison.Ordinal);
        Assert.Equal("""{"n":1}""", await RunAsync("row get old a" + At));
    }

    [Fact]
    public async Task Key_lives_longer_than_a_timer_can_count()
    {
        await RunAsync("put session ada --ttl 30d");

        Assert.NotNull((await _node.GetAsync("/v1/kv/session"))["Raft-Ttl"]);
    }

    [Theory]
    [InlineData("row list us", "users")]
    [InlineData("table get ", "users")]
    [InlineData("row list users --where na", "name:")]
    [InlineData("table drop-column users lo", "logins")]
    [InlineData("watch --table u", "users")]
    public async Task Names_are_completed(string typed, string word)
    {
        // A completion gives up after two seconds whatever --timeout says, so it gets the virtual clock.
        _prompt = new Prompt { Endpoints = _prompt.Endpoints };

        Assert.Equal(ExitCodes.Ok, await _prompt.RunAsync($"[suggest:{typed.Length}]", typed));

        Assert.Contains(word, _prompt.Lines);
    }

    [Fact]
    public async Task Script_on_a_terminal_is_not_asked_and_drops_nothing()
    {
        await RunAsync("table create p -c a:string -c b:string");
        var script = Terminal(typed: "", isInScript: true);

        var code = await script.RunAsync("table create p -c a:string --or-change --timeout 4m".Split(' '));

        Assert.Equal(ExitCodes.Rejected, code);
        Assert.DoesNotContain("this drops", script.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Erase_empties_an_omitted_column_and_spares_a_present_one()
    {
        await RunAsync("table add-column users logins:number=0 --erase");
        Assert.Equal("""{"name":"Ada","logins":17}""", await RunAsync("row get users a/2"));
        await RunAsync("table create users -c name:string --or-change --yes");

        await RunAsync("table add-column users logins:number=5 --erase");

        Assert.Equal("""{"name":"Ada","logins":5}""", await RunAsync("row get users a/2"));
    }

    private Prompt Terminal(string typed, bool isInScript = false) =>
        new()
        {
            Endpoints = _prompt.Endpoints,
            Clock = TimeProvider.System,
            IsInteractive = true,
            IsTyped = true,
            IsInScript = isInScript,
            Input = typed,
        };

    private async Task<string> RunAsync(string line, int exitCode = ExitCodes.Ok)
    {
        var code = await _prompt.RunAsync([.. line.Split(' '), "--timeout", "4m"]);
        Assert.True(code == exitCode, $"{line}: {code} {_prompt.Error}");
        return _prompt.Out.Trim();
    }
}
