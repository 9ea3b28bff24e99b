using System.Runtime.InteropServices;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Asks for a directory's own space, so that quotas, mount points and network shares count.</summary>
public static partial class VolumeSize
{
    /// <summary>The size of the volume, and the bytes that this process may still use.</summary>
    /// <exception cref="IOException">The directory is gone, or the disk does not respond.</exception>
    public static (long Total, long Free) Of(string directory)
    {
        if (!OperatingSystem.IsWindows())
        {
            var drive = new DriveInfo(directory);
            return (drive.TotalSize, drive.AvailableFreeSpace);
        }

        // DriveInfo takes only drive letters there. The name of a share must end with a separator.
        return GetDiskFreeSpace(directory.TrimEnd('\\') + '\\', out var free, out var total, out _)
            ? (total, free)
            : throw new IOException($"{directory}: {Marshal.GetLastPInvokeErrorMessage()}");
    }

    [LibraryImport(
        "kernel32",
        EntryPoint = "GetDiskFreeSpaceExW",
        SetLastError = true,
        StringMarshalling = StringMarshalling.Utf16
    )]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool GetDiskFreeSpace(string directory, out long available, out long total, out long free);
}
