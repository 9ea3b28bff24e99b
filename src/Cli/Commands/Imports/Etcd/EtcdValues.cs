using Google.Protobuf;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Buffers the values of an import from etcd until they are written to the cluster: in memory up to a limit, and then
/// in a temporary file.
/// </summary>
internal sealed class EtcdValues(long maxInMemory = 64 << 20) : IDisposable
{
    private FileStream? _file;
    private long _inMemory;
    private long _inFile;

    /// <summary>Stores a value.</summary>
    /// <exception cref="IOException">The temporary folder has no free space.</exception>
    internal StoredValue Store(ByteString value)
    {
        if (_inMemory + value.Length <= maxInMemory)
        {
            _inMemory += value.Length;
            return new StoredValue(value, Offset: 0, value.Length);
        }

        _file ??= Open();
        RandomAccess.Write(_file.SafeFileHandle, value.Span, _inFile);
        _inFile += value.Length;
        return new StoredValue(Value: null, _inFile - value.Length, value.Length);
    }

    internal ByteString Read(StoredValue stored)
    {
        if (stored.Value is { } value)
        {
            return value;
        }

        var bytes = new byte[stored.Length];
        _file!.Position = stored.Offset;
        _file.ReadExactly(bytes);
        return UnsafeByteOperations.UnsafeWrap(bytes);
    }

    public void Dispose() => _file?.Dispose();

    private static FileStream Open()
    {
        // Only its owner can read the file. Unlinking it at once leaves no secrets behind if the import is killed.
        var path = Path.GetTempFileName();
        var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.Delete, bufferSize: 0);
        DirectoryEntries.Delete(path);
        return file;
    }

    /// <summary>A reference to a buffered value.</summary>
    /// <param name="Value">The value; null when it is in the file.</param>
    /// <param name="Offset">Where it begins in the file.</param>
    /// <param name="Length">Its length.</param>
    internal readonly record struct StoredValue(ByteString? Value, long Offset, int Length);
}
