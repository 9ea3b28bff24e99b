using System.Runtime.InteropServices;

namespace RaftCluster.Node.Host;

/// <summary>Who may read the files that this process makes.</summary>
internal static partial class FileCreation
{
    /// <summary>The rights of users who are neither the owner nor of the group.</summary>
    private const uint Others = 7;

    /// <summary>
    /// Takes them from others, whatever the folder is: rows are in the log, the store, snapshots and backups. The group's stay as they were.
    /// </summary>
    public static void KeepFromOthers()
    {
        if (!OperatingSystem.IsWindows())
        {
            // It can only be read by being set.
            _ = SetMask(SetMask(Others) | Others);
        }
    }

    [LibraryImport("libc", EntryPoint = "umask")]
    private static partial uint SetMask(uint mask);
}
