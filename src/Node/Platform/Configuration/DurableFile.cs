using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>
/// Replaces a small file atomically: after a crash at any moment, it has either the complete old or the complete new
/// content.
/// </summary>
internal static partial class DurableFile
{
    /// <exception cref="IOException">The file could not be synced to disk; the old one may still be there.</exception>
    /// <exception cref="UnauthorizedAccessException">The folder may not be written.</exception>
    public static void Replace(string path, ReadOnlySpan<byte> content)
    {
        var temporary = path + ".new";
        using (var file = File.OpenHandle(temporary, FileMode.Create, FileAccess.Write, FileShare.None))
        {
            RandomAccess.Write(file, content, fileOffset: 0);
            FileSync.Sync(file, temporary);
        }

        File.Move(temporary, path, overwrite: true);
        SyncFolder(Path.GetDirectoryName(Path.GetFullPath(path))!);
    }

    /// <summary>
    /// Syncs a folder's entries to disk. Otherwise a new or renamed file may be gone after a power loss.
    /// </summary>
    public static void SyncFolder(string folder)
    {
        if (OperatingSystem.IsWindows())
        {
            return;
        }

        // .NET can't open a folder as a file, so this calls libc.
        var descriptor = Open(folder, OpenDirectory | OpenCloseOnExec, mode: 0);
        if (descriptor < 0)
        {
            throw new IOException($"{folder} can't be opened: {Marshal.GetLastPInvokeErrorMessage()}");
        }

        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        FileSync.Sync(handle, folder);
    }

    // O_DIRECTORY and O_CLOEXEC, whose values depend on the system and the processor.
    private static readonly int OpenDirectory = (
        OperatingSystem.IsLinux(),
        RuntimeInformation.ProcessArchitecture
    ) switch
    {
        (false, _) => 0x100000, // macOS
        (true, Architecture.Arm64 or Architecture.Arm) => 0x4000, // Linux on ARM
        _ => 0x10000, // Other Linux
    };

    private static readonly int OpenCloseOnExec = OperatingSystem.IsLinux() ? 0x80000 : 0x1000000;

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags, int mode);
}
