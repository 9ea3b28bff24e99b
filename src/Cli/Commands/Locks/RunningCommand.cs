using System.CommandLine;
using System.CommandLine.Parsing;

namespace RaftCluster.Cli;

/// <summary>
/// A command that takes a name and, after <c>--</c>, another program's command line. Without the dashes, that program's
/// arguments could be mistaken for subcommands or options.
/// </summary>
/// <param name="name">The command's name.</param>
/// <param name="description">The help text.</param>
/// <param name="form">The usage to show when the dashes are missing.</param>
internal sealed class RunningCommand(string name, string description, string form) : Command(name, description)
{
    /// <summary>Returns an error if the other program's arguments are not after the dashes; otherwise null.</summary>
    internal static string? Validate(ParseResult parsed)
    {
        // Go up from the parsed command, which may be a subcommand of this one, as in "lock status".
        for (SymbolResult? at = parsed.CommandResult; at is not null; at = at.Parent)
        {
            if (at is CommandResult { Command: RunningCommand running } found)
            {
                // Only the first argument, the name, may come before the dashes. A subcommand allows no argument
                // before it: in "lock jobs status", "status" was meant as the program to run.
                var hasSubcommand = found != parsed.CommandResult;
                var lacksDashes = hasSubcommand
                    ? found.Tokens.Count > 0
                    : found.Tokens.Count - 1 > CountAfterDashes(parsed.Tokens);
                return lacksDashes ? $"The command to run goes after '--': {running.Form}" : null;
            }
        }

        return null;
    }

    /// <summary>
    /// Returns a warning if the name was omitted, so that the other command's first word is used as the name. It is not
    /// an error, because scripts may rely on it.
    /// </summary>
    internal static string? WarningOf(ParseResult parsed) =>
        parsed.CommandResult is { Command: RunningCommand running } found
        && found.Tokens.Count >= 2
        && found.Tokens.Count == CountAfterDashes(parsed.Tokens)
            ? $"no name was given before '--', so '{found.Tokens[0].Value}' is used as the name and "
                + $"'{found.Tokens[1].Value}' as the command. Expected usage: {running.Form}"
            : null;

    private string Form => form;

    private static int CountAfterDashes(IReadOnlyList<Token> words)
    {
        var dashes = words.TakeWhile(word => word.Type != TokenType.DoubleDash).Count();
        return Math.Max(0, words.Count - dashes - 1);
    }
}
