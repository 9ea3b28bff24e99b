using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftCluster.Node.Consensus.Log.Disk;

/// <summary>The calls of the C library that .NET lacks, or whose errors it swallows.</summary>
internal static partial class LibC
{
    public const int InvalidArgument = 22;

    /// <summary>EOPNOTSUPP: the file system can't reserve space.</summary>
    public static int NotSupported => OperatingSystem.IsLinux() ? 95 : 102;

    [LibraryImport("libc", EntryPoint = "posix_fallocate")]
    public static partial int PosixFAllocate(SafeFileHandle file, long offset, long length);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Open(string path, int flags);
}
