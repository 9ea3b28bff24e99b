namespace RaftCluster.Cli;

/// <summary>
/// The commands that never change a cluster. All others name the context that they use, so a new command does so until
/// it is listed here.
/// </summary>
internal static class ReadingCommands
{
    /// <param name="path">The names of the command and those above it, such as <c>row get</c>.</param>
    internal static bool Contains(string path) =>
        path.Split(' ') switch
        {
            [.., "get" or "list" or "history" or "show" or "status" or "verify"] => true,
            ["watch" or "export" or "whoami" or "doctor" or "top" or "bundle"] => true,
            ["table", "copies" or "placement" or "holders"] or ["elect", "leader" or "watch"] => true,
            ["backup", "save"] or ["index", "duplicates"] or ["node", "can-stop"] or ["token", "usage"] => true,
            _ => false,
        };
}
