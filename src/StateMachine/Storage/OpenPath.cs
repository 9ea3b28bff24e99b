using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Where the path of an open file or directory leads now.</summary>
public enum PathState
{
    /// <summary>To the same file, as far as the system can tell.</summary>
    Same,

    Missing,

    /// <summary>To another file, after a mount or a rename.</summary>
    Replaced,
}

/// <summary>Compares an open file with what its path names. Writes to a deleted file report no error.</summary>
public static partial class OpenPath
{
    private const int WorkingDirectory = -100;
    private const int EmptyPath = 0x1000;
    private const uint WantsInode = 0x100;
    private const int NoSuchFile = 2;
    private const int NotADirectory = 20;

    /// <param name="handle">The open file. Without it, and outside Linux, a replaced file counts as the same.</param>
    public static PathState StateOf(string path, SafeFileHandle? handle)
    {
        if (handle is null || !OperatingSystem.IsLinux())
        {
            return Path.Exists(path) ? PathState.Same : PathState.Missing;
        }

        if (Stat(WorkingDirectory, path, flags: 0, WantsInode, out var named) != 0)
        {
            // Any other error says nothing about the file, and the next write reports a failing disk.
            return Marshal.GetLastPInvokeError() is NoSuchFile or NotADirectory ? PathState.Missing : PathState.Same;
        }

        var differs =
            Stat(handle, "", EmptyPath, WantsInode, out var open) == 0
            && (open.Device, open.Inode) != (named.Device, named.Inode);
        return differs ? PathState.Replaced : PathState.Same;
    }

    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Stat(int directory, string path, int flags, uint mask, out Status status);

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Stat(SafeFileHandle file, string path, int flags, uint mask, out Status status);

    // Unlike that of stat, the result of statx has one layout on all architectures.
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    private struct Status
    {
        [FieldOffset(32)]
        public ulong Inode;

        [FieldOffset(136)]
        public ulong Device;
    }
}
