using System.Globalization;
using Microsoft.Win32.SafeHandles;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Shared;

namespace RaftCluster.Node.Core.Auditing;

/// <summary>
/// The file behind <see cref="AuditLog"/>. Each line is synced to disk as it is written. A full file is rotated:
/// <c>audit.jsonl</c> becomes <c>audit.jsonl.1</c>, that becomes <c>audit.jsonl.2</c>, and so on, and the oldest is
/// deleted.
/// </summary>
/// <param name="path">The file, as a full path.</param>
/// <param name="maxSize">The size in bytes at which the file is rotated.</param>
internal sealed class AuditFile(string path, long maxSize) : IDisposable
{
    /// <summary>How many rotated files are retained.</summary>
    public const int MaxRotatedFiles = 9;

    private SafeFileHandle? _file;

    // The file's length, and so the offset of the next line.
    private long _end;

    public string Path => path;

    /// <summary>Opens the file unless it is open. Call it early to detect a bad path before the first write.</summary>
    /// <exception cref="IOException">It can't be opened.</exception>
    /// <exception cref="UnauthorizedAccessException">The process lacks the permission.</exception>
    public void Open()
    {
        if (_file is not null)
        {
            return;
        }

        if (Platform.Configuration.FilePathCheck.Validate(path) is { } error)
        {
            throw new IOException(error);
        }

        var folder = System.IO.Path.GetDirectoryName(path)!;
        Directory.CreateDirectory(folder);
        var isNew = !File.Exists(path);
        var options = new FileStreamOptions
        {
            Mode = FileMode.OpenOrCreate,
            Access = FileAccess.Write,
            Share = FileShare.ReadWrite | FileShare.Delete,
        };
        if (!OperatingSystem.IsWindows())
        {
            // The file shows who acted from which address, so only its owner and its group may read it.
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.GroupRead;
        }
        else if (isNew)
        {
            PrivateFolder.CreateFile(path, FileMode.OpenOrCreate).Dispose();
        }

        // Only a FileStream can create the file with these permissions. The writes use the handle that is opened below.
        using (var stream = new FileStream(path, options))
        {
            _end = stream.Length;
        }

        // Sync the folder, or a crash could lose the new file with all its lines.
        if (isNew)
        {
            LocalDisk.Instance.SyncFolder(folder);
        }

        _file = File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
        if (_end > 0)
        {
            Span<byte> last = [0];
            if (RandomAccess.Read(_file, last, _end - 1) == 1 && last[0] != (byte)'\n')
            {
                // A crash or a full disk left an incomplete line. End it, so that the next line is not joined to it.
                Append("\n"u8);
            }
        }
    }

    /// <summary>Writes a line, and returns when it is on disk.</summary>
    /// <param name="line">The line, including its newline.</param>
    /// <exception cref="IOException">The line may not be on disk.</exception>
    /// <exception cref="UnauthorizedAccessException">The file may not be written.</exception>
    public void Write(ReadOnlySpan<byte> line)
    {
        try
        {
            Open();
            // An empty file is not rotated, even for a line that is longer than the limit.
            if (_end > 0 && _end + line.Length > maxSize)
            {
                Rotate();
                Open();
            }

            Append(line);
        }
        catch
        {
            // The file's content is uncertain now. The next write reopens it and checks its end.
            Dispose();
            throw;
        }
    }

    public void Dispose()
    {
        _file?.Dispose();
        _file = null;
    }

    private void Append(ReadOnlySpan<byte> bytes)
    {
        RandomAccess.Write(_file!, bytes, _end);
        FileSync.Sync(_file!, path);
        _end += bytes.Length;
    }

    private void Rotate()
    {
        Dispose();
        // Start with the oldest, so that each move frees the name for the next. Number 0 is the current file.
        for (var number = MaxRotatedFiles - 1; number >= 0; number--)
        {
            var from = number == 0 ? path : RotatedPath(number);
            if (File.Exists(from))
            {
                DirectoryEntries.Move(from, RotatedPath(number + 1), overwrite: true);
            }
        }

        LocalDisk.Instance.SyncFolder(System.IO.Path.GetDirectoryName(path)!);
    }

    private string RotatedPath(int number) => string.Create(CultureInfo.InvariantCulture, $"{path}.{number}");
}
