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
