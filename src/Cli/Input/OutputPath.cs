using System.CommandLine.Parsing;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

internal static class OutputPath
{
    /// <summary>Rejects a path that looks mistyped, unless it already exists.</summary>
    internal static void Check(SymbolResult given)
    {
        if (given.Tokens is [{ Value: var path }] && !Path.Exists(path) && PathText.FindMistake(path) is { } doubt)
        {
            given.AddError($"'{PathText.Escape(path)}' {doubt}.");
        }
    }
}
