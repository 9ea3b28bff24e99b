using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>What a person sees fits 80 columns and has headings; what a pipe gets stays as programs know it.</summary>
public sealed class TerminalOutputTests
{
    private const string Tables = """
        {"revision":9,"items":[{"name":"kv","rows":1234567,"bytes":3145728},
        {"name":"carts","leaderless":{},"revision":4},
        {"name":"orders","sites":["eu","us"],"revision":7,"rows":0,"bytes":0,"columns":[
        {"name":"customer_name","type":"string"},{"name":"shipping_address","type":"object"},
        {"name":"total_in_cents","type":"number"},{"name":"[red]","type":"boolean"}]}]}
        """;

    [Fact]
    public async Task Full_help_has_one_line_a_command_in_70_lines_of_80_columns()
    {
        var (prompt, root) = (new Prompt(), CommandTree.Root());
        await prompt.RunAsync("--help", "all");

        Assert.InRange(prompt.Out.TrimEnd().Split('\n').Length, 1, 70);
        Assert.All(prompt.Lines, line => Assert.InRange(line.Length, 0, 80));
        Assert.All(
            root.Subcommands.Where(command => !command.Hidden),
            command =>
                Assert.Single(prompt.Lines, line => line.StartsWith($"  {command.Name}  ", StringComparison.Ordinal))
        );
        Assert.All(root.Options, option => Assert.Contains(option.Name, prompt.Out, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Table_list_shows_kind_rows_and_size_within_the_terminal()
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/tables", 200, Tables);
        var prompt = new Prompt { Endpoints = node.Url, IsInteractive = true };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("table", "list"));
        Assert.Matches("table +kind +rows +size +columns", prompt.Lines[0]);
        Assert.Matches("kv +one leader +1,234,567 +3 MiB", prompt.Lines[1]);
        Assert.Matches("carts +no leader +- +-", prompt.Lines[2]);
        Assert.Contains("table copies NAME", prompt.Error, StringComparison.Ordinal);
        Assert.Matches("orders +shared", prompt.Lines[3]);
        Assert.Contains("[red]:boolean", prompt.Out, StringComparison.Ordinal);
        Assert.All(prompt.Lines, line => Assert.InRange(line.Length, 0, 80));
    }

    [Fact]
    public async Task Table_list_in_a_pipe_has_name_revision_and_columns()
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On("GET", "/v1/tables", 200, Tables);
        var prompt = new Prompt { Endpoints = node.Url };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("table", "list"));
        Assert.StartsWith(
            "kv\t-\t-\ncarts\t4\t-\norders\t7\tcustomer_name:string ",
            prompt.Out,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Row_list_shortens_a_long_key_and_shows_json_as_it_is()
    {
        await using var node = await Node.Http.TestNode.LeaderAsync();
        var writer = new Prompt { Endpoints = node.Self.Url.AbsoluteUri };
        _ = await writer.RunAsync("table", "create", "t");
        _ = await writer.RunAsync("row", "put", "t", new string('z', 1000), """{"a":"\n"}""");
        var prompt = new Prompt { Endpoints = writer.Endpoints, IsInteractive = true };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("row", "list", "t"));
        Assert.Contains("""{"a":"\n"}""", prompt.Out, StringComparison.Ordinal);
        Assert.Equal(255, prompt.Out.Count(letter => letter == 'z'));
    }

    [Fact]
    public void Shortened_line_ends_with_a_whole_character() => Assert.Equal("a…", RowText.Shortened("a😀bc", 3));

    [Fact]
    public async Task Members_with_zones_keep_their_addresses_on_one_line()
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On(
            "GET",
            "/v1/members",
            200,
            """
            {"index":9,"committed":true,"members":[
            {"id":"n1","role":"voter","url":"http://127.0.0.1:8001","peer":"127.0.0.1:7001","zone":"n1","weight":100}]}
            """
        );
        var prompt = new Prompt { Endpoints = node.Url, IsInteractive = true };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("member", "list"));
        Assert.Matches("http://127.0.0.1:8001.*100", prompt.Out);
    }

    [Fact]
    public async Task Exit_codes_fit_the_terminal()
    {
        var prompt = new Prompt { IsInteractive = true };

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("exit-codes"));
        Assert.Matches("code +meaning", prompt.Lines[0]);
        Assert.All(prompt.Lines, line => Assert.InRange(line.Length, 0, 80));
    }

    [Fact]
    public async Task Group_without_a_command_names_its_commands()
    {
        var prompt = new Prompt();

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync("placement"));
        Assert.Contains("'placement' needs a command: pause, resume", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Import_of_a_file_shows_how_many_rows_it_will_write()
    {
        await using var node = await Node.Http.TestNode.LeaderAsync();
        var file = Path.GetTempFileName();
        try
        {
            await File.WriteAllLinesAsync(
                file,
                ((string[])["a/1", "a/2", "b"]).Select(key => $$"""{"key":"{{key}}","value":"?"}"""),
                TestContext.Current.CancellationToken
            );
            var prompt = new Prompt { Endpoints = node.Self.Url.AbsoluteUri, IsInteractive = true };

            Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("import", file, "--prefix", "a/"));
            Assert.Contains("2 of 2 rows", prompt.Error, StringComparison.Ordinal);
        }
        finally
        {
            File.Delete(file);
        }
    }

    [Theory]
    [InlineData(true, "\rcomparing, 0 s")]
    [InlineData(false, "")]
    public async Task Long_work_shows_progress_only_on_a_terminal(bool isInteractive, string shown)
    {
        using var error = new StringWriter { NewLine = "\n" };
        var line = new ProgressLine(
            new Terminal
            {
                Out = TextWriter.Null,
                OutBytes = Stream.Null,
                Error = error,
                In = Stream.Null,
                IsInteractive = isInteractive,
                Environment = _ => null,
                Time = new Client.VirtualTime(),
            }
        );
        var work = new TaskCompletionSource<int>();

        var waiting = line.WhileAsync(
            work.Task,
            () =>
            {
                _ = work.TrySetResult(7);
                return "comparing";
            }
        );
        _ = isInteractive || work.TrySetResult(7);

        Assert.Equal(7, await waiting);
        Assert.Equal(shown, error.ToString().TrimEnd());
    }
}
