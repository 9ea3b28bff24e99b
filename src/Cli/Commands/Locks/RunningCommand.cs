using System.CommandLine;
using System.CommandLine.Parsing;

namespace RaftCluster.Cli;

/// <summary>
/// A command with a name, and behind <c>--</c> another program's command line. Without the two dashes a word of that could be
/// taken for a subcommand or an option of this one.
/// </summary>
/// <param name="name">What it is called.</param>
/// <param name="description">What it does.</param>
/// <param name="form">How it is written, for those who left the dashes out.</param>
internal sealed class RunningCommand(string name, string description, string form) : Command(name, description)
{
    /// <summary>What is wrong when words of the other command line are not behind the dashes; null when nothing is.</summary>
    internal static string? FaultOf(ParseResult parsed)
    {
        for (SymbolResult? at = parsed.CommandResult; at is not null; at = at.Parent)
        {
            if (at is CommandResult { Command: RunningCommand running } found)
            {
                // A subcommand has its own words, and none before its name. Otherwise the first one is the name.
                var words = found == parsed.CommandResult ? found.Tokens.Count - 1 : found.Tokens.Count;
                var behind = found == parsed.CommandResult ? Behind(parsed.Tokens) : 0;
                return words > behind ? $"The command to run goes after '--': {running.Form}" : null;
            }
        }

        return null;
    }

    /// <summary>
    /// What to say when the name was left out, and the first word of the other command line is taken for it. Scripts may have it so, and
    /// agree with each other by it: it goes on meaning what it did.
    /// </summary>
    internal static string? AdviceOf(ParseResult parsed) =>
        parsed.CommandResult is { Command: RunningCommand running } found && found.Tokens.Count >= 2 && found.Tokens.Count == Behind(parsed.Tokens)
            ? $"no name stands before '--', so '{found.Tokens[0].Value}' is the name, and '{found.Tokens[1].Value}' runs. Was this meant: {running.Form}"
            : null;

    private string Form => form;

    private static int Behind(IReadOnlyList<Token> words)
    {
        var dashes = words.TakeWhile(word => word.Type != TokenType.DoubleDash).Count();
        return Math.Max(0, words.Count - dashes - 1);
    }
}
