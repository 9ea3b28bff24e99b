using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.RegularExpressions;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Workloads;

namespace RaftCluster.Chaos.Applications;

/// <summary>The command <c>test</c>.</summary>
internal static partial class TestCommand
{
    /// <summary>These need no root, so a seed gives every user the same schedule.</summary>
    private const string DefaultFaults =
        "kill-leader,kill-follower,pause-leader,pause-follower,isolate-leader,deaf-leader,delay,reset,transfer";

    /// <summary>These write no rows, keep members and history, and need no workload of <c>run</c>.</summary>
    private const string AllFaults =
        $"{DefaultFaults},kill-majority,kill-all,pause-majority,starve-leader,depose-leader,halves,mute-leader,bridge,"
        + "ring,loss,slow,drain,rolling-restart,clock,slow-disk,slow-disks,hung-disk,disk-error,power-one,power-all";

    private const string TokenOption = "--admin-token-file=";

    /// <summary>With these, a node could touch another cluster, or the harness could not heal it.</summary>
    private static readonly string[] _reserved = (
        "node data http peer listen members join cluster-id config exit-with-parent rebuild failover "
        + "backup-folder backup-url audit-log"
    ).Split(' ');

    /// <summary>The faults that <c>test</c> can inject.</summary>
    public static IReadOnlyList<Fault> Faults { get; } = FaultList.Parse(AllFaults, out _);

    /// <summary>Makes the command.</summary>
    public static Command Create()
    {
        var common = new CommonOptions(DefaultFaults);
        var timeout = CommonOptions.Time(
            "--timeout",
            "Kills the command after this time: 90s, 10m, 1h.",
            TimeSpan.FromHours(1)
        );
        var nodeOptions = new Option<string[]>("--node-option")
        {
            Description = "An option for every node, such as election-timeout=2s. Repeat it for more.",
            HelpName = "name=value",
        };
        var words = new Argument<string[]>("command") { Description = "The program and its arguments, after --." };
        var command = new Command(
            "test",
            "Starts a cluster, runs your command with its addresses in RAFT_ENDPOINTS, and injects faults until the "
                + "command ends.\n\n"
                + "Exit codes: 0 ok, 1 the cluster broke a guarantee, 2 usage, 4 unknown, 5 the command failed, "
                + "130 interrupted."
        )
        {
            words,
            timeout,
            nodeOptions,
        };
        common.AddTo(command);
        command.SetAction(
            async (parsed, stop) =>
            {
                var options = common.Read(parsed, parsed.GetValue(timeout));
                try
                {
                    options = options with
                    {
                        Application = AfterDashes(parsed, parsed.GetValue(words) ?? []),
                        NodeOptions = [.. (parsed.GetValue(nodeOptions) ?? []).Select(ReadNodeOption)],
                    };
                    HttpConnection.Token.Value = ReadToken(options.NodeOptions);
                }
                catch (Exception wrong) when (wrong is ArgumentException or IOException or UnauthorizedAccessException)
                {
                    await Console.Error.WriteLineAsync(wrong.Message, CancellationToken.None);
                    return Verdicts.Usage;
                }

                return await RunCommand.StartAsync(options, Faults, stop);
            }
        );
        return command;
    }

    /// <summary>The parser would take a misspelled option for the command's first word.</summary>
    private static string[] AfterDashes(ParseResult parsed, string[] words)
    {
        const string Usage = "Write: test [OPTIONS] -- COMMAND [ARGUMENTS]";
        var after = parsed.Tokens.SkipWhile(token => token.Type != TokenType.DoubleDash).Skip(1).Count();
        return words.Length == 0 ? throw new ArgumentException($"The command is missing. {Usage}")
            : words.Length > after ? throw new ArgumentException($"'{words[0]}' is not an option. {Usage}")
            : words;
    }

    /// <summary>Joins name and value into one word, so that no value can pass for another option.</summary>
    private static string ReadNodeOption(string text)
    {
        var parts = text.Trim().TrimStart('-').Split(['=', ' '], 2);
        return _reserved.Contains(parts[0]) || parts[0].StartsWith("tls-", StringComparison.Ordinal)
            ? throw new ArgumentException(
                $"--node-option {parts[0]} is not allowed: the harness starts a new cluster of its own, on loopback, "
                    + "without TLS, with automatic failover, and with all its files in --folder."
            )
            : $"--{string.Join('=', parts)}";
    }

    private static string? ReadToken(IReadOnlyList<string> nodeOptions) =>
        nodeOptions
            .Where(option => option.StartsWith(TokenOption, StringComparison.Ordinal))
            .SelectMany(option => File.ReadLines(option[TokenOption.Length..]))
            .Select(line => TokenLine().Match(line).Groups[1].Value)
            .FirstOrDefault(token => token.Any(char.IsLetterOrDigit));

    /// <summary>One long word that is no comment or heading, and perhaps a comment after it.</summary>
    [GeneratedRegex(@"^\s*([^\s#;\[<]\S{15,})(?:\s+#.*|\s*)$")]
    private static partial Regex TokenLine();
}
