namespace RaftCluster.Tests;

/// <summary>
/// Makes folders in memory where Linux has room for them. The tests open thousands of stores, whose syncs would hold up
/// the nodes of other tests. Clusters of processes, and the tests of the log, use the real disk.
/// </summary>
internal static class MemoryFolders
{
    private const string Memory = "/dev/shm";
    private const long Room = 4L << 30;

    // Some tests build a library in their folder, and load it.
    private static readonly bool _isUsable =
        OperatingSystem.IsLinux()
        && File.ReadLines("/proc/mounts")
            .Select(line => line.Split(' '))
            .LastOrDefault(mount => mount[1] == Memory)
            ?[3].Split(',')
            is ["rw", .. var options]
        && !options.Contains("noexec")
        && new DriveInfo(Memory).AvailableFreeSpace >= Room;

    /// <summary>Makes a new folder, which the caller removes.</summary>
    public static DirectoryInfo Create(string prefix) =>
        OperatingSystem.IsLinux() && _isUsable
            ? Directory.CreateDirectory(
                Path.Combine(Memory, $"{prefix}{Guid.NewGuid():n}"),
                UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute
            )
            : Directory.CreateTempSubdirectory(prefix);
}
