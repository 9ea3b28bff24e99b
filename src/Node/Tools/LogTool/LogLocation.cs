using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Tools.LogTool;

/// <summary>Where a log is on this machine's disk.</summary>
/// <param name="Folder">The folder with its segments.</param>
/// <param name="LockHolder">The process that uses it now; null when none does.</param>
internal sealed record LogLocation(string Folder, string? LockHolder)
{
    /// <summary>Finds the log of a node's data folder, or of the log folder in it.</summary>
    public static LogLocation? Find(string path, out string? error)
    {
        error = null;
        try
        {
            path = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));
            if (!Directory.Exists(path))
            {
                error = File.Exists(path) ? $"{path} is a file: name the directory it is in" : $"{path} does not exist";
                return null;
            }

            var log = Path.Combine(path, LogFolder.Name);
            if (Directory.Exists(log))
            {
                return new LogLocation(log, DataFolder.FindLockHolder(path));
            }

            if (IsLog(path))
            {
                return new LogLocation(
                    path,
                    Path.GetDirectoryName(path) is { } data ? DataFolder.FindLockHolder(data) : null
                );
            }

            var inner = Directory
                .EnumerateDirectories(path)
                .Order()
                .FirstOrDefault(each => Directory.Exists(Path.Combine(each, LogFolder.Name)));
            error =
                $"{path} is neither a node's data directory nor its log directory"
                + (inner is null ? "" : $"; did you mean {inner}?");
        }
        catch (Exception unread)
            when (unread is IOException or UnauthorizedAccessException or ArgumentException or NotSupportedException)
        {
            error = $"{path} can't be read: {OneLine.Of(unread)}";
        }

        return null;
    }

    /// <summary>
    /// Reads all findings of the log. If a node is writing the log, damage counts only if a second read finds it too.
    /// </summary>
    /// <exception cref="IOException">A file can't be read.</exception>
    public IEnumerable<LogFinding> Read()
    {
        foreach (var finding in LogInspector.Read(Folder))
        {
            // A record that was being written during the first read looks damaged, but is only incomplete.
            if (
                finding is LogFinding.Damaged damaged
                && LockHolder is not null
                && !LogInspector.Read(Folder).Contains(damaged)
            )
            {
                yield return new LogFinding.Torn(damaged.File, damaged.Offset);
            }
            else
            {
                yield return finding;
            }
        }
    }

    private static bool IsLog(string folder) =>
        LogFolder.Segments(LocalDisk.Instance, folder).Count > 0 || File.Exists(Path.Combine(folder, LogFolder.Vote));
}
