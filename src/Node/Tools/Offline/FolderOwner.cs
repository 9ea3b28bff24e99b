using System.Runtime.InteropServices;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>Gives the files that a tool has written as root to the user whose node must open them.</summary>
internal static partial class FolderOwner
{
    private const int WorkingDirectory = -100;
    private const int NoFollow = 0x100;
    private const uint WantsOwner = 0x8 | 0x10;

    /// <summary>Gives each of root's entries below a directory the owner of its parent. Only Linux does this.</summary>
    /// <returns>False if an owner could not be changed.</returns>
    public static bool TryHandOver(string folder)
    {
        // This follows a link, such as to a log on another disk, but never into a directory of root's.
        if (
            !OperatingSystem.IsLinux()
            || !Environment.IsPrivilegedProcess
            || Read(folder, 0) is not { User: > 0 } owner
        )
        {
            return true;
        }

        var isDone = true;
        foreach (var entry in DataFolder.ContentOf(folder))
        {
            if (Read(entry.FullName, NoFollow) is { User: 0 })
            {
                isDone &= ChangeOwner(entry.FullName, owner.User, owner.Group) == 0;
            }

            if (entry is DirectoryInfo && Read(entry.FullName, 0)?.User == owner.User)
            {
                isDone &= TryHandOver(entry.FullName);
            }
        }

        return isDone;
    }

    private static Status? Read(string path, int flags) =>
        Stat(WorkingDirectory, path, flags, WantsOwner, out var status) == 0 ? status : null;

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Stat(int directory, string path, int flags, uint mask, out Status status);

    [LibraryImport("libc", EntryPoint = "lchown", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int ChangeOwner(string path, uint user, uint group);

    [StructLayout(LayoutKind.Explicit, Size = 256)]
    private struct Status
    {
        [FieldOffset(20)]
        public uint User;

        [FieldOffset(24)]
        public uint Group;
    }
}
