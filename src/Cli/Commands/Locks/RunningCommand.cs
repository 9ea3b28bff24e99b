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
    /// <summary>Returns an error unless exactly the name comes before the dashes; otherwise null.</summary>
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
                var countBefore = hasSubcommand
                    ? found.Tokens.Count
                    : found.Tokens.Count - OptionWords.CountAfterDashes(parsed);
                if (countBefore > (hasSubcommand ? 0 : 1))
                {
                    return $"The command to run goes after '--': {running.Form}";
                }

                // An empty variable in place of the name would make the program's first word the name.
                return countBefore == 0 && found.Tokens.Count > 0
                    ? $"The name is missing before '--': {running.Form}"
                    : null;
            }
        }

        return null;
    }

    private string Form => form;
}
