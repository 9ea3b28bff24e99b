using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftCluster.Shared;

/// <summary>
/// Syncs files to disk and reports failures. On Unix the runtime's own flush methods return normally after a failed
/// fsync, so a lint rule forbids them.
/// </summary>
internal static partial class FileSync
{
    // The errno EINTR: a signal interrupted the call, which is then repeated.
    private const int Interrupted = 4;

    // The fcntl command F_FULLFSYNC. macOS needs it, because its fsync leaves the data in the drive's cache.
    private const int FullSync = 51;

    // The errno ENOTSUP.
    private const int NotSupportedOnMacOS = 45;

    /// <summary>Syncs a file or a folder to disk.</summary>
    /// <param name="file">The open file.</param>
    /// <param name="name">The file's name, for the exception message.</param>
    /// <exception cref="IOException">The disk failed. On Unix, <c>HResult</c> is the errno.</exception>
    public static void Sync(SafeFileHandle file, string name)
    {
        var error = TrySync(file, dataOnly: false);
        if (error != 0)
        {
            throw new IOException($"{name} can't be brought to disk: {Marshal.GetPInvokeErrorMessage(error)}", error);
        }
    }

    /// <summary>Syncs a file to disk.</summary>
    /// <param name="file">The open file.</param>
    /// <param name="dataOnly">Whether to skip metadata that reads do not need, such as the modification time.</param>
    /// <returns>The errno, or 0. Windows throws an <see cref="IOException"/> instead.</returns>
    public static int TrySync(SafeFileHandle file, bool dataOnly)
    {
        if (OperatingSystem.IsWindows())
        {
#pragma warning disable RS0030 // The state machine bans file access, except in Storage/, which calls this class.
            RandomAccess.FlushToDisk(file);
#pragma warning restore RS0030
            return 0;
        }

        int error;
        do
        {
            error = CallNativeSync(file, dataOnly) == -1 ? Marshal.GetLastPInvokeError() : 0;
        } while (error == Interrupted);

        return error;
    }

    private static int CallNativeSync(SafeFileHandle file, bool dataOnly)
    {
        if (OperatingSystem.IsMacOS())
        {
            // Some file systems, such as network shares, have only fsync.
            var result = FCntl(file, FullSync);
            return result == -1 && Marshal.GetLastPInvokeError() == NotSupportedOnMacOS ? FSync(file) : result;
        }

        return dataOnly ? FDataSync(file) : FSync(file);
    }

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int FSync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int FDataSync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int FCntl(SafeFileHandle file, int command);
}
