using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// A file that gets its final name only when it is complete and synced. Until then its name ends with <c>.part</c>, and
/// a later attempt overwrites it.
/// </summary>
internal sealed class SavedFile : IAsyncDisposable
{
    private const string Unfinished = ".part";

    private readonly string _path;
    private readonly FileStream _stream;

    private bool _isSaved;

    private SavedFile(string path, FileStream stream)
    {
        _path = path;
        _stream = stream;
        Stream = new LargeFileStream(stream);
    }

    /// <summary>The stream that writes the temporary file.</summary>
    internal Stream Stream { get; private set; }

    /// <summary>Creates the temporary file.</summary>
    /// <exception cref="IOException">The file can't be created, or another process has it open.</exception>
    internal static SavedFile Begin(string path)
    {
        path = Path.GetFullPath(path);
        return new SavedFile(path, PrivateFolder.CreateFile(path + Unfinished, FileMode.Create));
    }

    /// <summary>Discards what was written.</summary>
    internal void Clear()
    {
        _stream.SetLength(0);
        Stream = new LargeFileStream(_stream);
    }

    /// <summary>Syncs the file and renames it to its final name.</summary>
    /// <exception cref="IOException">The disk failed, or there is something of that name.</exception>
    internal async Task SaveAsync(bool overwrites)
    {
        await _stream.FlushAsync();
        FileSync.Sync(_stream.SafeFileHandle, _path);
        await _stream.DisposeAsync();
        DirectoryEntries.Move(_path + Unfinished, _path, overwrites);
        _isSaved = true;
        var directory = Path.GetDirectoryName(_path)!;
        FileSync.ThrowOn(DirectoryEntries.TrySync(directory), directory);
    }

    /// <summary>Closes the temporary file, and deletes it unless it was saved.</summary>
    public async ValueTask DisposeAsync()
    {
        await Stream.DisposeAsync();
        if (!_isSaved)
        {
            DirectoryEntries.Delete(_path + Unfinished);
        }
    }
}
