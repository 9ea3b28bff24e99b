using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Tools.LogTool;

internal static class Kinds
{
    public static string Name(LogEntryKind kind) =>
        kind switch
        {
            LogEntryKind.Command => "command",
            LogEntryKind.Empty => "empty",
            LogEntryKind.Configuration => "configuration",
            _ => $"kind {(byte)kind}",
        };
}
