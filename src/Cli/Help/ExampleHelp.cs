using System.CommandLine;
using System.CommandLine.Help;
using System.CommandLine.Invocation;
using System.Globalization;
using System.Text.RegularExpressions;

namespace RaftCluster.Cli;

/// <summary>Writes a command's <c>--help</c>: what is its own first, and then where to find the rest.</summary>
internal sealed partial class ExampleHelp(HelpAction standardHelp, TextWriter output, bool full)
    : SynchronousCommandLineAction
{
    internal static void Extend(RootCommand root, Terminal terminal, bool full)
    {
        var help = root.Options.OfType<HelpOption>().Single();
        help.Action = new ExampleHelp((HelpAction)help.Action!, terminal.Out, full);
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
            Overview.Write(command, output, full);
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

        var path = PathOf(parseResult.CommandResult);
        var hidden = full ? [] : ReplicationHelp.HideIn(command, path);
        var globals = parseResult.RootCommandResult.Command.Options.Where(static option => option.Recursive).ToList();
        globals.ForEach(static option => option.Hidden = true);
        var sections = Heading().Split(StandardHelp(parseResult));
        string Section(string heading) =>
            Array.Find(sections, text => text.StartsWith(heading, StringComparison.Ordinal))?.TrimEnd() ?? "";

        var usage = Section("Usage:");
        string[] parts =
        [
            Section("Description:"),
            // The standard help leaves this out if all options are hidden.
            usage.Contains("[options]", StringComparison.Ordinal)
                ? usage
                : $"{usage} [options]",
            Section("Commands:"),
            Section("Arguments:"),
            Section("Options:") is { Length: > 0 } own
                ? own + output.NewLine + output.NewLine + GlobalNames(globals)
                : "Options:" + output.NewLine + GlobalNames(globals),
            Indented(
                "Examples:",
                [.. (Examples.Of(path) ?? []).Where(line => !line.Split(' ').Intersect(hidden).Any())]
            ),
            hidden.Length > 0 ? $"'raftctl {path} --help all' adds what sites and leaderless tables need." : "",
            ExitCodesOf(path) is { } codes
                ? Indented("Exit codes:", codes)
                : "'raftctl exit-codes' lists the exit codes.",
        ];
        output.WriteLine(string.Join(output.NewLine + output.NewLine, parts.Where(static part => part.Length > 0)));
        return ExitCodes.Ok;
    }

    private string Indented(string heading, string[] lines) =>
        lines.Length == 0 ? "" : string.Join(output.NewLine + "  ", lines.Prepend(heading));

    /// <summary>
    /// Names the global options without explaining them. Programs that collect a command's options from its help find
    /// them here, in the usual form of an option's line.
    /// </summary>
    private string GlobalNames(List<Option> globals)
    {
        return Indented(
            "  Every command has these options, which 'raftctl --help all' explains:",
            [Names(takesValue: true) + " <value>", Names(takesValue: false)]
        );

        string Names(bool takesValue) =>
            string.Join(
                ", ",
                globals
                    .Where(option => option.Arity.MinimumNumberOfValues > 0 == takesValue)
                    .SelectMany(static option => option.Aliases.Append(option.Name))
            );
    }

    /// <summary>The standard help, with default durations as users type them: 10s instead of 00:00:10.</summary>
    private string StandardHelp(ParseResult parsed)
    {
        using var text = new StringWriter();
        parsed.InvocationConfiguration.Output = text;
        _ = standardHelp.Invoke(parsed);
        parsed.InvocationConfiguration.Output = output;
        return DefaultDuration()
            .Replace(
                text.ToString(),
                time => Durations.Typed(TimeSpan.Parse(time.Value, CultureInfo.InvariantCulture))
            );
    }

    // Matches before each section of the standard help. Only headings are not indented.
    [GeneratedRegex(@"^(?=\S)", RegexOptions.Multiline)]
    private static partial Regex Heading();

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

    /// <summary>The exit codes of a command that has its own; null for the usual ones.</summary>
    private static string[]? ExitCodesOf(string path) =>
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
            _ => null,
        };
}
