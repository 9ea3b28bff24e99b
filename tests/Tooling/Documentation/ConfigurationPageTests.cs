using System.Collections;
using System.Globalization;
using System.Reflection;
using System.Text.RegularExpressions;
using RaftCluster.Cli;
using RaftCluster.Node;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Tests.Documentation;

/// <summary>The pages that list options and exit codes say what the programs do.</summary>
public sealed partial class ConfigurationPageTests
{
    private static readonly Page _page = Page.Read("docs/reference/configuration.md");

    /// <summary>What an option needs beside it.</summary>
    private static readonly Dictionary<string, string[]> _companions = new()
    {
        ["promote"] = ["--join", "http://127.0.0.1:8002"],
        ["failover"] = ["--members", "n1=http://127.0.0.1:8001/127.0.0.1:7001,n2=http://127.0.0.1:8002/127.0.0.1:7002"],
        ["backup-every"] = ["--backup-folder", "b"],
        ["archive-every"] = ["--backup-folder", "b"],
        ["backup-keep"] = ["--backup-folder", "b"],
        ["backup-increments"] = ["--backup-folder", "b"],
        ["otlp-protocol"] = ["--otlp-endpoint", "http://127.0.0.1:4317"],
        ["trace-sample"] = ["--otlp-endpoint", "http://127.0.0.1:4317"],
        ["election-timeout"] = ["--heartbeat-interval", "10ms"],
        ["heartbeat-interval"] = ["--election-timeout", "1m"],
    };

    private static IEnumerable<string[]> Options =>
        _page.Rows().Where(row => row[0].StartsWith("`--", StringComparison.Ordinal));

    [Fact]
    public void Every_option_is_listed_with_its_value() =>
        Assert.Equal(
            OptionList.All.Select(line => $"`{line.Flag}{(line.Value is null ? "" : " " + line.Value)}`").Order(),
            Options.Select(row => row[0]).Order()
        );

    [Fact]
    public void Every_default_is_what_the_node_takes_when_nothing_is_stated()
    {
        var stated = 0;
        foreach (
            var (name, text) in Options.Select(row => (Name: Option().Match(row[0]).Groups[1].Value, Text: row[1]))
        )
        {
            // Those of traces are OpenTelemetry's, which has variables of its own for them.
            if (Whole().Match(text) is { Success: true } value && name is not ("otlp-protocol" or "trace-sample"))
            {
                Assert.True(
                    Read(name, null) == Read(name, value.Groups[1].Value),
                    $"--{name} {text} is not the default"
                );
                stated++;
            }
        }

        Assert.True(stated > 25, $"{stated} defaults");
    }

    [Fact]
    public void Every_range_is_what_the_node_takes()
    {
        var ranges = 0;
        foreach (
            var (name, text) in Options.Select(row => (Name: Option().Match(row[0]).Groups[1].Value, Text: row[2]))
        )
        {
            var values = Value().Matches(text).Select(value => value.Groups[1].Value).ToList();
            if (values.Count == 0 || text.EndsWith("and up", StringComparison.Ordinal) || name is "node")
            {
                continue;
            }

            ranges++;
            Assert.All(values, value => Assert.NotNull(Read(name, value)));
            if (text.Contains("` to `", StringComparison.Ordinal))
            {
                Assert.True(Read(name, Scaled(values[1], 2)) is null, $"--{name} takes more than {values[1]}");
                Assert.True(
                    values[0][0] == '0' || Read(name, Scaled(values[0], 0.5)) is null,
                    $"--{name} takes less than {values[0]}"
                );
            }
            else
            {
                Assert.True(Read(name, "another") is null, $"--{name} takes more than {text}");
            }
        }

        Assert.True(ranges > 25, $"{ranges} ranges");
    }

    [Fact]
    public void Every_exit_code_of_a_node_is_listed() =>
        Assert.Equal(
            typeof(ExitCode)
                .GetFields(BindingFlags.Public | BindingFlags.Static)
                .Select(code => (int)code.GetValue(null)!)
                .Order(),
            Codes(_page)
        );

    [Fact]
    public void Every_exit_code_of_raftctl_is_listed() =>
        Assert.Equal(
            ExitCodes.All.Select(known => (known.Code, known.Meaning)),
            Page.Read("docs/reference/raftctl.md")
                .Rows()
                .Where(row => Number().IsMatch(row[0]))
                .Select(row => (int.Parse(row[0], CultureInfo.InvariantCulture), row[1]))
        );

    private static IEnumerable<int> Codes(Page page) =>
        page.Rows()
            .Where(row => Number().IsMatch(row[0]))
            .Select(row => int.Parse(row[0], CultureInfo.InvariantCulture));

    /// <summary>The options that come of one being stated so; null when it is refused.</summary>
    private static NodeOptions? Read(string name, string? value)
    {
        string[] arguments =
        [
            .. name == "node" ? (string[])[] : ["--node", "n1"],
            .. name == "data" ? (string[])[] : ["--data", "d"],
            .. _companions.GetValueOrDefault(name, []),
            .. value is null ? (string[])[] : [$"--{name}={value}"],
        ];
        return OptionReader.Read(arguments, new Hashtable()) is OptionsResult.Valid read
            ? read.Options with
            {
                SpecifiedValues = [],
                Specified = SpecifiedOptions.All,
                Members = [],
                Join = [],
                SpecifiedMembers = null,
                SpecifiedAddresses = [],
                SnapshotBurst = 0,
                Warnings = [],
            }
            : null;
    }

    /// <summary>A number with a unit, so many times as much, in whole bytes, milliseconds or pieces.</summary>
    private static string Scaled(string value, double times)
    {
        var parts = Amount().Match(value);
        var number = double.Parse(parts.Groups["number"].Value, CultureInfo.InvariantCulture) * times;
        return parts.Groups["unit"].Value switch
        {
            "KiB" when number % 1 != 0 => $"{(long)(number * 1024)}",
            "MiB" when number % 1 != 0 => $"{(long)(number * 1024 * 1024)}",
            "s" when number % 1 != 0 => $"{(long)(number * 1000)}ms",
            var unit => string.Create(CultureInfo.InvariantCulture, $"{Math.Floor(number)}{unit}"),
        };
    }

    [GeneratedRegex("^`--([a-z-]+)")]
    private static partial Regex Option();

    [GeneratedRegex("^`([^`]+)`$")]
    private static partial Regex Whole();

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Value();

    [GeneratedRegex(@"^\d+$")]
    private static partial Regex Number();

    [GeneratedRegex(@"^(?<number>\d+)(?<unit>\w*)$")]
    private static partial Regex Amount();
}
