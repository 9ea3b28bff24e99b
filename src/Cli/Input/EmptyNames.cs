using System.CommandLine;
using System.CommandLine.Parsing;

namespace RaftCluster.Cli;

/// <summary>Rejects the empty name of a file or a table, which an unset variable of a script gives.</summary>
internal static class EmptyNames
{
    internal static void RejectIn(Command command)
    {
        foreach (var option in command.Options)
        {
            if (option.Name is "--token-file" or "--their-token-file" or "--file" or "--table")
            {
                option.Validators.Add(result => Reject(result, option.Name));
            }
        }

        foreach (var argument in command.Arguments.Where(static each => each.Name is "file" or "table"))
        {
            argument.Validators.Add(result => Reject(result, $"<{argument.Name}>"));
        }

        foreach (var inner in command.Subcommands)
        {
            RejectIn(inner);
        }
    }

    private static void Reject(SymbolResult result, string name)
    {
        if (result.Tokens.Any(static word => word.Value.Length == 0))
        {
            result.AddError($"{name} is empty: specify a name.");
        }
    }
}
