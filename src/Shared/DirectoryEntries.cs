using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace RaftCluster.Shared;

#pragma warning disable RS0030 // The state machine bans file access, except in Storage/, which calls this class.

/// <summary>Renames, deletes and syncs the entries of a directory, with the same result on every platform.</summary>
internal static partial class DirectoryEntries
{
    // The errno EINVAL.
    private const int InvalidArgument = 22;

    // FILE_FLAG_BACKUP_SEMANTICS, without which Windows opens no directory.
    private const FileOptions OpensDirectory = (FileOptions)0x02000000;

    private static readonly TimeSpan _retryLimit = TimeSpan.FromSeconds(5);

    // ERROR_INVALID_FUNCTION, ERROR_INVALID_HANDLE, ERROR_NOT_SUPPORTED and ERROR_INVALID_PARAMETER.
    private static readonly int[] _lacksSyncOnWindows = [1, 6, 50, 87];

    public static void Move(string from, string to, bool overwrite = false) =>
        RetryWhileInUse(() => File.Move(from, to, overwrite));

    public static void Delete(string file) => RetryWhileInUse(() => File.Delete(file));

    public static void DeleteTree(string directory) =>
        RetryWhileInUse(() => Directory.Delete(directory, recursive: true));

    /// <summary>
    /// Windows can't replace or delete a file that another program has open, as a virus scanner does briefly.
    /// </summary>
    public static void RetryWhileInUse(Action change)
    {
        // Windows does not signal that a file was closed, so this polls. The last attempt reports its failure.
        if (!OperatingSystem.IsWindows() || !SpinWait.SpinUntil(TryChange, _retryLimit))
        {
            change();
        }

        bool TryChange()
        {
            try
            {
                change();
                return true;
            }
            catch (Exception failed) when (IsInUse(failed))
            {
                return false;
            }
        }
    }

    /// <summary>
    /// Makes the entries durable. Like PostgreSQL, it accepts file systems that can't sync a directory, such as SMB.
    /// </summary>
    /// <returns>The errno, or 0. Windows throws an <see cref="IOException"/> instead.</returns>
    public static int TrySync(string directory)
    {
        if (OperatingSystem.IsWindows())
        {
            return SyncOnWindows(directory);
        }

        // .NET can't open a directory on Unix. The flags 0 are O_RDONLY.
        var descriptor = Open(directory, flags: 0);
        if (descriptor < 0)
        {
            return Marshal.GetLastPInvokeError();
        }

        using var opened = new SafeFileHandle(descriptor, ownsHandle: true);
        var error = FileSync.TrySync(opened, dataOnly: false);
        return error == InvalidArgument ? 0 : error;
    }

    private static int SyncOnWindows(string directory)
    {
        try
        {
            const FileShare sharing = FileShare.ReadWrite | FileShare.Delete;
            using var opened = File.OpenHandle(directory, FileMode.Open, FileAccess.Write, sharing, OpensDirectory);
            return FileSync.TrySync(opened, dataOnly: false);
        }
        catch (Exception failed) when (IsInUse(failed) || _lacksSyncOnWindows.Contains(failed.HResult & 0xFFFF))
        {
            // A flush needs write access, which a user lacks for a parent such as the root of a drive.
            return 0;
        }
    }

    // ERROR_ACCESS_DENIED, ERROR_SHARING_VIOLATION and ERROR_LOCK_VIOLATION.
    private static bool IsInUse(Exception failed) => (failed.HResult & 0xFFFF) is 5 or 32 or 33;

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);
}
