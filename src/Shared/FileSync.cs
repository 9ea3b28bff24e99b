using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftCluster.Shared;

/// <summary>
/// Syncs files to disk and reports failures. On Unix the runtime's own flush methods return normally after a failed
/// fsync, so a lint rule forbids them.
/// </summary>
internal static partial class FileSync
{
    /// <summary>How much the writer of a large file writes between two calls of <see cref="TryWriteBack"/>.</summary>
    public const int WriteBackBytes = 4 << 20;

    // SYNC_FILE_RANGE_WAIT_BEFORE and SYNC_FILE_RANGE_WRITE.
    private const uint WaitAndWrite = 1 | 2;

    // The errnos EPERM, EINVAL, ESPIPE, ENOSYS and EOPNOTSUPP, of sandboxes and files that lack sync_file_range.
    private static readonly int[] _lacksWriteBack = [1, 22, 29, 38, 95];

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
    public static void Sync(SafeFileHandle file, string name) => ThrowOn(TrySync(file, dataOnly: false), name);

    /// <summary>Throws the <see cref="IOException"/> for an errno, unless that is 0.</summary>
    public static void ThrowOn(int error, string name)
    {
        if (error != 0)
        {
            throw new IOException(
                $"{name} can't be flushed to disk (fsync): {Marshal.GetPInvokeErrorMessage(error)}",
                error
            );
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

    /// <summary>
    /// Starts to write a file's new bytes to the disk, and waits only for those of the call before. Otherwise they
    /// would pile up in memory, and a log's sync would queue behind them all. It makes nothing durable.
    /// </summary>
    /// <returns>The errno, or 0. A later sync does not report that failure again.</returns>
    public static int TryWriteBack(SafeFileHandle file)
    {
        if (OperatingSystem.IsLinux())
        {
            var error =
                SyncFileRange(file, offset: 0, length: 0, WaitAndWrite) == -1 ? Marshal.GetLastPInvokeError() : 0;
            if (error != Interrupted && !_lacksWriteBack.Contains(error))
            {
                return error;
            }
        }

        return TrySync(file, dataOnly: true);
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

    [LibraryImport("libc", EntryPoint = "sync_file_range", SetLastError = true)]
    private static partial int SyncFileRange(SafeFileHandle file, long offset, long length, uint flags);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int FCntl(SafeFileHandle file, int command);
}
