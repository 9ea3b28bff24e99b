using System.Globalization;

namespace RaftCluster.Cli.Up;

/// <summary>
/// Interprets the exit code of a node process for <c>raftctl up</c>. The constants repeat the exit codes of
/// <c>raftcluster-node</c>.
/// </summary>
internal static class ProcessEnd
{
    private const int Usage = 2;
    private const int DataFolder = 3;
    private const int Corrupt = 7;
    private const int Removed = 9;

    /// <summary>Whether a restart would fail in the same way.</summary>
    internal static bool IsPermanent(int exitCode) => exitCode is Usage or DataFolder or Corrupt or Removed;

    /// <summary>Describes an exit, with the node's own message if it printed one.</summary>
    internal static string Describe(int exitCode, string? exitMessage) =>
        (exitCode, exitMessage) switch
        {
            // A process that a signal has killed exits with 128 plus the signal's number, and had no chance to say why.
            (137, _) => "killed (SIGKILL)",
            (> 128 and < 160, _) => string.Create(
                CultureInfo.InvariantCulture,
                $"terminated by signal {exitCode - 128}"
            ),
            (0, _) => "stopped by itself",
            (_, { } words) => string.Create(CultureInfo.InvariantCulture, $"exit code {exitCode}: {words}"),
            _ => string.Create(CultureInfo.InvariantCulture, $"exit code {exitCode}"),
        };
}
