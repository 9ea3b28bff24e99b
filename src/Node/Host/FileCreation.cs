using System.Runtime.InteropServices;

namespace RaftCluster.Node.Host;

/// <summary>Sets the permissions of the files that this process creates.</summary>
internal static partial class FileCreation
{
    /// <summary>The permission bits rwx (octal 007) of users who are neither the owner nor in the group.</summary>
    private const uint Others = 7;

    /// <summary>
    /// Adds all rights of other users to the umask, because the log, the store, snapshots and backups contain rows,
    /// wherever they are. The group's rights are unchanged.
    /// </summary>
    public static void DenyOthers()
    {
        if (!OperatingSystem.IsWindows())
        {
            // The umask can be read only by setting it.
            var inherited = SetMask(Others);
            _ = SetMask(inherited | Others);
        }
    }

    [LibraryImport("libc", EntryPoint = "umask")]
    private static partial uint SetMask(uint mask);
}
