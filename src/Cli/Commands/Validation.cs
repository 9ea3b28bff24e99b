using System.CommandLine;
using System.CommandLine.Parsing;

namespace RaftCluster.Cli;

/// <summary>Reads option and argument values safely inside validators.</summary>
internal static class Validation
{
    /// <summary>
    /// Returns an option's value, or the default if it is omitted or malformed. The parser reports a malformed one
    /// itself.
    /// </summary>
    internal static T? Given<T>(this CommandResult result, Option<T> option)
    {
        try
        {
            return result.GetValue(option);
        }
        catch (InvalidOperationException)
        {
            // Values are converted on first access, and the parser throws this if that fails.
            return default;
        }
    }

    /// <summary>Returns an argument's value, or the default if it is omitted or malformed.</summary>
    internal static T? Given<T>(this CommandResult result, Argument<T> argument)
    {
        try
        {
            return result.GetValue(argument);
        }
        catch (InvalidOperationException)
        {
            return default;
        }
    }
}
