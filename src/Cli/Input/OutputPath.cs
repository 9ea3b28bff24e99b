using System.CommandLine.Parsing;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>Files and folders that people name for a command to make.</summary>
internal static class OutputPath
{
    /// <summary>Refuses a path with a slip in it, unless it is there already.</summary>
    internal static void Check(SymbolResult given)
    {
        if (given.Tokens is [{ Value: var path }] && !Path.Exists(path) && PathText.Doubt(path) is { } doubt)
        {
            given.AddError($"'{PathText.Show(path)}' {doubt}.");
        }
    }
}
