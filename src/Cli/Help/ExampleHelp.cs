using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftCluster.Cli;

/// <summary>Extends <c>--help</c> with examples and exit codes.</summary>
internal sealed partial class ExampleHelp(HelpAction standardHelp, TextWriter output) : SynchronousCommandLineAction
{
    internal static void Extend(RootCommand root, Terminal terminal)
    {
        var help = root.Options.OfType<HelpOption>().Single();
        help.Action = new ExampleHelp((HelpAction)help.Action!, terminal.Out);
    }

    /// <inheritdoc/>
    /// <remarks>Missing arguments are not errors when the user asks for help.</remarks>
    public override bool ClearsParseErrors => true;

    /// <inheritdoc/>
    public override int Invoke(ParseResult parseResult)
    {
        var command = parseResult.CommandResult.Command;
        if (command is RootCommand)
        {
            Overview.Write(command, output);
            return ExitCodes.Ok;
        }

        // The list of subcommands shows only the first sentence of each description.
        foreach (var inner in command.Subcommands)
        {
            inner.Description = Overview.FirstSentence(inner.Description);
        }

        // Hide the arguments of parent commands, which can't be used with this one.
        for (var above = parseResult.CommandResult.Parent; above is not null; above = above.Parent)
        {
            foreach (var argument in ((System.CommandLine.Parsing.CommandResult)above).Command.Arguments)
            {
                argument.Hidden = true;
            }
        }

        var code = InvokeStandardHelp(parseResult);
        var path = PathOf(parseResult.CommandResult);
        if (Examples.Of(path) is { } examples)
        {
            output.WriteLine("Examples:");
            foreach (var example in examples)
            {
                output.WriteLine($"  {example}");
            }

            output.WriteLine();
        }

        output.WriteLine("Exit codes:");
        foreach (var line in ExitCodesOf(path))
        {
            output.WriteLine($"  {line}");
        }

        output.WriteLine();
        return code;
    }

    /// <summary>Prints the standard help, with default durations as users type them: 10s instead of 00:00:10.</summary>
    private int InvokeStandardHelp(ParseResult parsed)
    {
        using var text = new StringWriter();
        parsed.InvocationConfiguration.Output = text;
        var code = standardHelp.Invoke(parsed);
        parsed.InvocationConfiguration.Output = output;
        output.Write(
            DefaultDuration()
                .Replace(
                    text.ToString(),
                    time => Durations.Typed(TimeSpan.Parse(time.Value, CultureInfo.InvariantCulture))
                )
        );
        return code;
    }

    // Matches a duration as .NET formats it at the end of "[default: 00:00:10]".
    [GeneratedRegex(@"\b\d\d:\d\d:\d\d(?=\])")]
    private static partial Regex DefaultDuration();

    /// <summary>
    /// The names of a command and those above it: <c>leader transfer</c>; empty for the program itself.
    /// </summary>
    internal static string PathOf(System.CommandLine.Parsing.CommandResult command)
    {
        var names = new Stack<string>();
        for (
            System.CommandLine.Parsing.SymbolResult? at = command;
            at is System.CommandLine.Parsing.CommandResult found;
            at = at.Parent
        )
        {
            if (found.Command is not RootCommand)
            {
                names.Push(found.Command.Name);
            }
        }

        return string.Join(' ', names);
    }

    private static string[] ExitCodesOf(string path) =>
        path switch
        {
            "doctor" => ["0  no action is needed", "1  warnings", "2  critical findings, or a wrong command line"],
            "node can-stop" =>
            [
                "0  the node can be stopped             3  it can't, or that is not known",
                "1  no such member                      4  no node reached",
                "2  wrong command line                  6  the token was rejected",
            ],
            "backup list" or "backup verify" or "backup restore" =>
            [
                "0  done, or valid                      5  the disk or the bucket fails",
                "2  wrong command line, key or target   6  the disk is full",
                "3  unusable directory or file          7  a backup is corrupt",
            ],
            _ =>
            [
                "0  done                                4  no node reached, or no leader",
                "1  no such row, table, lease or lock   5  outcome unknown",
                "2  wrong command line                  6  rejected",
                "3  precondition failed                 7  local error",
                "                                       9  applied, but not on every disk yet",
                "'raftctl exit-codes' lists all of them.",
            ],
        };
}
