using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftCluster.Node.Consensus.Log.Disk;

/// <summary>The calls of the C library that .NET lacks, or whose errors it swallows.</summary>
internal static partial class LibC
{
    public const int Interrupted = 4;
    public const int InvalidArgument = 22;

    /// <summary>EOPNOTSUPP: the file system can't reserve space.</summary>
    public static int NotSupported => OperatingSystem.IsLinux() ? 95 : 102;

    /// <summary>Has the next read of a file's synced pages come from the disk, on Linux.</summary>
    public static void DropFromPageCache(string path)
    {
        const int dontNeed = 4;
        if (OperatingSystem.IsLinux())
        {
            using var file = new SafeFileHandle(Open(path, flags: 0), ownsHandle: true);
            _ = PosixFAdvise(file, offset: 0, length: 0, dontNeed);
        }
    }

    [LibraryImport("libc", EntryPoint = "posix_fadvise")]
    private static partial int PosixFAdvise(SafeFileHandle file, long offset, long length, int advice);

    [LibraryImport("libc", EntryPoint = "posix_fallocate")]
    public static partial int PosixFAllocate(SafeFileHandle file, long offset, long length);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);
}
