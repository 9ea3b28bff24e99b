using System.Collections.Concurrent;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using RaftCluster.Shared;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// An open directory, with a path that leads to it whatever is mounted or renamed later. Through the ordinary path,
/// RocksDB would delete the files of a store that is mounted over its own.
/// </summary>
/// <remarks>
/// RocksDB and .NET take only paths, so this uses Linux's <c>/proc/self/fd/N</c> instead of <c>openat</c>. Where that
/// does not exist, <see cref="Path"/> is the ordinary path.
/// </remarks>
public sealed partial class PinnedDirectory : IDisposable
{
    private const string Prefix = "/proc/self/fd/";
    private const int CloseOnExec = 0x80000;
    private const int LockWithoutWaiting = 2 | 4;
    private const int Unlock = 8;
    private const int WouldBlock = 11;

    private static readonly ConcurrentDictionary<string, PinnedDirectory> _open = new();

    private readonly SafeFileHandle? _handle;

    /// <exception cref="IOException">The directory can't be opened.</exception>
    public PinnedDirectory(string source)
    {
        Path = Source = WithoutLiteralPrefix(source);
        Name = Describe(source);
        if (OperatingSystem.IsLinux() && Directory.Exists(Prefix))
        {
            _handle = OpenSource();
            Path = Prefix + _handle.DangerousGetHandle();
            _open[Path] = this;
        }
    }

    /// <summary>The path for all access, until this object is disposed of.</summary>
    public string Path { get; }

    /// <summary>The path by which it was opened, which may begin with another pinned directory.</summary>
    public string Source { get; }

    /// <summary>The path for messages.</summary>
    public string Name { get; }

    /// <summary>Where <see cref="Source"/> leads now.</summary>
    public PathState State => OpenPath.StateOf(Source, _handle);

    /// <summary>Replaces the pinned paths in a message by those that the operator knows.</summary>
    public static string Describe(string text)
    {
        var parts = text.Split(Prefix);
        for (var at = 1; at < parts.Length; at++)
        {
            var digits = parts[at].TakeWhile(char.IsAsciiDigit).Count();
            var pinned = Prefix + parts[at][..digits];
            parts[at] = (_open.GetValueOrDefault(pinned)?.Name ?? pinned) + parts[at][digits..];
        }

        return string.Concat(parts);
    }

    /// <summary>Locks the directory itself, where the file system can. A lock file alone could be deleted.</summary>
    /// <returns>False if it is locked already, also by this process.</returns>
    public bool TryLock() =>
        _handle is null || Lock(_handle, LockWithoutWaiting) == 0 || Marshal.GetLastPInvokeError() != WouldBlock;

    /// <summary>Has <see cref="Path"/> lead to the directory that its owner has created in place of a lost one.</summary>
    /// <exception cref="IOException">The directory can't be opened.</exception>
    public void Reopen()
    {
        if (_handle is not null)
        {
            using var created = OpenSource();
            _ = Checked(Duplicate(created, _handle, CloseOnExec));
        }
    }

    /// <summary>Makes the names of its files durable, where the directory is pinned.</summary>
    /// <exception cref="IOException">The disk failed.</exception>
    internal void Sync()
    {
        if (_handle is not null)
        {
            FileSync.Sync(_handle, Name);
        }
    }

    public void Dispose()
    {
        if (_handle is not null && _open.TryRemove(KeyValuePair.Create(Path, this)))
        {
            // Closing is not enough: a child process shares the lock until it has started its program.
            _ = Lock(_handle, Unlock);
            _handle.Dispose();
        }
    }

    /// <summary>RocksDB joins paths with a slash, which Windows rejects after the prefix <c>\\?\</c>.</summary>
    public static string WithoutLiteralPrefix(string path) =>
        OperatingSystem.IsWindows()
            ? path.Replace(@"\\?\UNC\", @"\\", StringComparison.OrdinalIgnoreCase)
                .Replace(@"\\?\Volume", @"\\.\Volume", StringComparison.OrdinalIgnoreCase)
                .Replace(@"\\?\", "", StringComparison.Ordinal)
            : path;

    private SafeFileHandle OpenSource() => new(Checked(Open(Source, CloseOnExec)), ownsHandle: true);

    private int Checked(int result)
    {
        var error = Marshal.GetLastPInvokeError();
        return result >= 0 ? result : throw new IOException($"{Name}: {Marshal.GetPInvokeErrorMessage(error)}", error);
    }

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int Lock(SafeFileHandle file, int operation);

    [LibraryImport("libc", EntryPoint = "dup3", SetLastError = true)]
    private static partial int Duplicate(SafeFileHandle from, SafeFileHandle to, int flags);
}
