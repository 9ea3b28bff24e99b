using System.CommandLine;
using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>Every command says what it does, what its words mean, and how it is used.</summary>
public sealed class HelpTests
{
    public static TheoryData<string> Commands => [.. Walk(CommandTree.Root(), "").Select(command => command.Path)];

    [Theory, MemberData(nameof(Commands))]
    public async Task Command_help_has_arguments_options_examples_and_exit_codes(string path)
    {
        var command = Walk(CommandTree.Root(), "").Single(command => command.Path == path).Command;
        Assert.False(string.IsNullOrWhiteSpace(command.Description), $"'{path}' has no description");
        Assert.All(
            command.Arguments.Cast<Symbol>().Concat(command.Options).Where(symbol => !symbol.Hidden),
            symbol =>
                Assert.False(string.IsNullOrWhiteSpace(symbol.Description), $"'{path}' does not describe {symbol.Name}")
        );

        var prompt = new Prompt();
        Assert.Equal(
            ExitCodes.Ok,
            await prompt.RunAsync([.. path.Split(' ', StringSplitOptions.RemoveEmptyEntries), "--help"])
        );
        Assert.Contains(command.Description!.Split('\n')[0], prompt.Out, StringComparison.Ordinal);
        Assert.Contains("Examples:\n  ", prompt.Out, StringComparison.Ordinal);
        Assert.Matches("Exit codes:\\s+0|'raftctl exit-codes' lists", prompt.Out);
    }

    [Fact]
    public async Task Help_fits_a_screen_and_has_the_commands_of_one_cluster()
    {
        var prompt = new Prompt();

        await prompt.RunAsync("--help");

        Assert.InRange(prompt.Out.TrimEnd().Split('\n').Length, 1, 30);
        Assert.All(prompt.Lines, line => Assert.InRange(line.Length, 0, 80));
        var listed = prompt
            .Lines.SkipWhile(line => line != "Commands:")
            .TakeWhile(line => line != "Options:")
            .Skip(1)
            .SelectMany(line => line.Trim().Split("  ")[0].Split(", "));
        Assert.Equal(
            CommandTree.Root().Subcommands.Select(command => command.Name).Order(StringComparer.Ordinal),
            listed.Concat(["conflict", "device", "placement", "site"]).Order(StringComparer.Ordinal)
        );
        Assert.Contains("'raftctl --help all'", prompt.Out, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("row patch", "--sloppy")]
    [InlineData("row get", "--r <")]
    [InlineData("table create", "--leaderless")]
    [InlineData("table", "unshare")]
    public async Task Only_the_full_help_has_sites_and_leaderless_tables(string path, string word)
    {
        var (usual, full) = (new Prompt(), new Prompt());

        Assert.Equal(ExitCodes.Ok, await usual.RunAsync([.. path.Split(' '), "--help"]));
        Assert.Equal(ExitCodes.Ok, await full.RunAsync([.. path.Split(' '), "--help", "all"]));

        Assert.DoesNotContain(word, usual.Out, StringComparison.Ordinal);
        Assert.Contains($"'raftctl {path} --help all'", usual.Out, StringComparison.Ordinal);
        Assert.Contains(word, full.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Command_for_sites_shows_all_of_its_options()
    {
        var prompt = new Prompt();
        await prompt.RunAsync("table", "share", "--help");
        Assert.Contains("--conflicts <", prompt.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Help_leads_with_the_own_parts_and_only_names_global_options()
    {
        var prompt = new Prompt();

        await prompt.RunAsync("lock", "--help");

        Assert.Equal(
            ["Description:", "Usage:", "Commands:", "Arguments:", "Options:", "Examples:"],
            prompt.Lines.Where(line => line is [not ' ', .., ':'])
        );
        Assert.StartsWith(
            "  --guard <prefix>",
            prompt.Lines.SkipWhile(line => line != "Options:").ElementAt(1),
            StringComparison.Ordinal
        );
        Assert.Single(
            prompt.Lines,
            line =>
                line.Contains("--endpoints, ", StringComparison.Ordinal)
                && line.EndsWith("--timeout <value>", StringComparison.Ordinal)
        );
        Assert.DoesNotContain("RAFT_TOKEN_FILE", prompt.Out, StringComparison.Ordinal);
    }

    [Theory, MemberData(nameof(Commands))]
    public void Examples_are_of_their_command_and_right(string path)
    {
        var examples = Examples.Of(path);
        Assert.NotNull(examples);
        Assert.NotEmpty(examples);
        foreach (var example in examples)
        {
            Assert.Contains($"raftctl {path}".TrimEnd(), example, StringComparison.Ordinal);
            var parsed = CommandTree.Root().Parse(Words(example), Raftctl.Grammar);
            Assert.True(
                parsed.Errors.Count == 0,
                $"{example}: {string.Join("; ", parsed.Errors.Select(error => error.Message))}"
            );
        }
    }

    [Fact]
    public async Task The_doctors_exit_codes_are_its_own()
    {
        var prompt = new Prompt();
        await prompt.RunAsync("doctor", "--help");
        Assert.Contains("1  warnings", prompt.Out, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("lock status", "raftctl lock status [<name>] [options]")]
    [InlineData("lock release", "raftctl lock release <name> [options]")]
    [InlineData("elect leader", "raftctl elect leader <name> [options]")]
    [InlineData("elect watch", "raftctl elect watch <name> [options]")]
    public async Task Command_usage_has_its_own_arguments_alone(string path, string usage)
    {
        var prompt = new Prompt();
        await prompt.RunAsync([.. path.Split(' '), "--help"]);
        Assert.Equal(
            usage,
            prompt
                .Out.Split("Usage:")[1]
                .Trim()
                .Split('\n')[0]
                .Trim()
                .Replace(RootCommand.ExecutableName, "raftctl", StringComparison.OrdinalIgnoreCase)
        );
        Assert.DoesNotContain("The command to run", prompt.Out, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("lock", "[default: 10s]")]
    [InlineData("lock", "[default: 5s]")]
    [InlineData("rolling-restart", "[default: 5m]")]
    public async Task A_default_time_is_shown_as_it_is_typed(string path, string said)
    {
        var prompt = new Prompt();
        await prompt.RunAsync(path, "--help");
        Assert.Contains(said, prompt.Out, StringComparison.Ordinal);
        Assert.DoesNotContain("[default: 00:", prompt.Out, StringComparison.Ordinal);
    }

    private static IEnumerable<(string Path, Command Command)> Walk(Command command, string path) =>
        [
            (path, command),
            .. command
                .Subcommands.Where(inner => !inner.Hidden)
                .SelectMany(inner => Walk(inner, $"{path} {inner.Name}".Trim())),
        ];

    /// <summary>
    /// The words behind the first "raftctl", as a shell makes them of simple quotes; what a shell puts in for $(…) is a
    /// 7.
    /// </summary>
    private static string[] Words(string example)
    {
        var line = example[(example.IndexOf("raftctl ", StringComparison.Ordinal) + "raftctl".Length)..];
        while (line.IndexOf("$(", StringComparison.Ordinal) is >= 0 and var at)
        {
            line = line[..at] + "7" + line[(line.IndexOf(')', at) + 1)..];
        }

        line = line.Split('>')[0].TrimEnd(')');
        return
        [
            .. line.Split('\'')
                .SelectMany(
                    (part, at) => at % 2 == 1 ? [part] : part.Split(' ', StringSplitOptions.RemoveEmptyEntries)
                ),
        ];
    }
}
