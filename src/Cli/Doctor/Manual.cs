namespace RaftCluster.Cli;

/// <summary>Finds the pages that findings name. The packages have the directory <c>docs</c> beside raftctl.</summary>
internal static class Manual
{
    /// <summary>Returns the full paths of the pages that a finding's advice names, if they are installed.</summary>
    internal static IEnumerable<string> PagesIn(string? advice, string programDirectory) =>
        (advice ?? "")
            .Split(' ')
            .Where(static word => word.StartsWith("docs/", StringComparison.Ordinal))
            .Select(word => Path.GetFullPath(word.TrimEnd('.').Split('#')[0], programDirectory))
            .Where(File.Exists);
}
