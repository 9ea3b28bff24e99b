using Microsoft.Win32.SafeHandles;
using RaftCluster.Shared;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// A file in a store's folder that RocksDB does not manage. One thread appends, and any thread reads.
/// </summary>
/// <remarks>Its calls fail with a <see cref="StorageException"/>, as RocksDB's do.</remarks>
internal sealed class StoreFile : IDisposable
{
    private readonly string _folder;
    private readonly string _path;
    private readonly SafeFileHandle _handle;

    /// <summary>Opens or creates the file.</summary>
    public StoreFile(string folder, string name, FileMode mode)
    {
        _folder = folder;
        _path = Path.Combine(folder, name);
        try
        {
            _handle = File.OpenHandle(_path, mode, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete);
            Length = RandomAccess.GetLength(_handle);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw StorageFailure.FromFile(folder, failure);
        }
    }

    public long Length { get; private set; }

    public void Append(ReadOnlySpan<byte> bytes)
    {
        try
        {
            RandomAccess.Write(_handle, bytes, Length);
            Length += bytes.Length;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw StorageFailure.FromFile(_folder, failure);
        }
    }

    /// <summary>Fills a buffer; false when the file ends before that.</summary>
    public bool TryRead(Span<byte> buffer, long offset)
    {
        try
        {
            while (!buffer.IsEmpty && RandomAccess.Read(_handle, buffer, offset) is > 0 and var read)
            {
                buffer = buffer[read..];
                offset += read;
            }

            return buffer.IsEmpty;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw StorageFailure.FromFile(_folder, failure);
        }
    }

    public void Sync() => TranslateErrors(() => FileSync.Sync(_handle, _path));

    /// <summary>Unlinks the file. It stays readable while it is open.</summary>
    public void Delete() => TranslateErrors(() => DirectoryEntries.Delete(_path));

    public void Dispose() => _handle.Dispose();

    private void TranslateErrors(Action act)
    {
        try
        {
            act();
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw StorageFailure.FromFile(_folder, failure);
        }
    }
}
