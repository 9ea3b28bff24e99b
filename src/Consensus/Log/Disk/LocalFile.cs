using Microsoft.Win32.SafeHandles;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Log.Disk;

internal sealed class LocalFile(string path, SafeFileHandle handle) : IDiskFile
{
    // .NET's messages have the path under which the handle was opened, also after a rename.
    private readonly string _openedAs = path;

    public string Path { get; private set; } = path;

    public bool IsAtPath => OpenPath.StateOf(Path, handle) == PathState.Same;

    public long Length => LocalDisk.Guard("measuring", Path, () => RandomAccess.GetLength(handle));

    /// <summary>Fills the buffer, unless the file ends first. Returns the number of bytes read.</summary>
    public int Read(long offset, Span<byte> buffer)
    {
        try
        {
            var read = 0;
            while (read < buffer.Length)
            {
                var part = RandomAccess.Read(handle, buffer[read..], offset + read);
                if (part == 0)
                {
                    break;
                }

                read += part;
            }

            return read;
        }
        catch (Exception thrown) when (thrown is IOException or UnauthorizedAccessException)
        {
            throw Failure("read", offset, thrown);
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes)
    {
        try
        {
            RandomAccess.Write(handle, bytes, offset);
        }
        catch (Exception thrown) when (thrown is IOException or UnauthorizedAccessException)
        {
            throw Failure("write", offset, thrown);
        }
    }

    public void Sync()
    {
        if (OperatingSystem.IsWindows())
        {
            // Windows has no errno. Guard turns the exception into a DiskException.
            LocalDisk.Guard("sync", Path, () => FileSync.Sync(handle, Path));
            return;
        }

        var error = FileSync.TrySync(handle, dataOnly: true);
        if (error != 0)
        {
            throw DiskException.FromErrno("sync", Path, offset: null, error);
        }
    }

    public void WriteBack()
    {
        var error = LocalDisk.Guard("sync", Path, () => FileSync.TryWriteBack(handle));
        if (error != 0)
        {
            throw DiskException.FromErrno("sync", Path, offset: null, error);
        }
    }

    /// <summary>
    /// Makes the file at least this long. On Linux it also reserves the disk blocks, so that later writes find space.
    /// </summary>
    public void Allocate(long length)
    {
        if (OperatingSystem.IsLinux())
        {
            var error = LibC.PosixFAllocate(handle, offset: 0, length);
            while (error == LibC.Interrupted)
            {
                error = LibC.PosixFAllocate(handle, offset: 0, length);
            }

            if (error == 0)
            {
                return;
            }

            // EINVAL and EOPNOTSUPP mean that this file system can't reserve blocks. Then only the length is set.
            if (error != LibC.InvalidArgument && error != LibC.NotSupported)
            {
                throw DiskException.FromErrno("allocation", Path, length, error);
            }
        }

        if (Length < length)
        {
            SetLength(length);
        }
    }

    public void SetLength(long length)
    {
        try
        {
            RandomAccess.SetLength(handle, length);
        }
        catch (Exception thrown) when (thrown is IOException or UnauthorizedAccessException)
        {
            throw Failure("resizing", offset: null, thrown);
        }
    }

    public void Rename(string to)
    {
        LocalDisk.Instance.Rename(Path, to);
        Path = to;
    }

    public void Dispose() => handle.Dispose();

    private DiskException Failure(string operation, long? offset, Exception thrown) =>
        new(operation, Path, offset, thrown.HResult, thrown.Message.Replace(_openedAs, Path, StringComparison.Ordinal));
}
