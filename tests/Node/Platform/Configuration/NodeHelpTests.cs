using System.Collections;
using System.Text.RegularExpressions;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Tests.Node.Platform.Configuration;

public sealed partial class NodeHelpTests
{
    [Fact]
    public void Help_on_a_terminal_fits_a_screen()
    {
        var lines = Read("--help").Summary!.ReplaceLineEndings("\n").Split('\n');

        Assert.InRange(lines.Length, 20, 40);
        Assert.All(lines, line => Assert.InRange(line.Length, 0, 100));
    }

    [Theory]
    [InlineData("--help all")]
    [InlineData("--help=all")]
    public void Help_all_is_complete_on_a_terminal_too(string arguments) =>
        Assert.Equal(Read("--help") with { Summary = null }, Read(arguments));

    [Fact]
    public void Full_help_lists_each_option_once_as_scripts_read_it() =>
        Assert.Equal(
            OptionList
                .All.Select(option => $"{option.Flag} {option.Value}".TrimEnd())
                .Concat(["--check", "--help", "--version"])
                .Order(StringComparer.Ordinal),
            Option().Matches(Read("--help").Text).Select(line => line.Groups[1].Value).Order(StringComparer.Ordinal)
        );

    [Fact]
    public void Examples_are_valid()
    {
        var examples = Example().Matches(Read("--help").Summary!);

        Assert.Equal(2, examples.Count);
        Assert.All(
            examples,
            example =>
                Assert.IsType<OptionsResult.Valid>(
                    OptionReader.Read(
                        example.Groups[1].Value.Split([' ', '\\', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries),
                        new Hashtable()
                    )
                )
        );
    }

    private static OptionsResult.Information Read(string arguments) =>
        Assert.IsType<OptionsResult.Information>(OptionReader.Read(arguments.Split(' '), new Hashtable()));

    [GeneratedRegex(@"^  (--[a-z][\w-]*(?: [A-Z][\w:]*)?)  ", RegexOptions.Multiline)]
    private static partial Regex Option();

    [GeneratedRegex(@"^  raftcluster-node (.*(?:\n    .*)*)", RegexOptions.Multiline)]
    private static partial Regex Example();
}
