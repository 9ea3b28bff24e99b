using RaftCluster.Shared;

namespace RaftCluster.Cli.Up;

/// <summary>
/// Allows only one <c>up</c> per folder. The lock is an open file, so a killed process leaves nothing locked.
/// </summary>
internal sealed class FolderLock : IDisposable
{
    internal const string FileName = "raftctl.lock";

    private readonly FileStream _file;

    private FolderLock(FileStream file) => _file = file;

    /// <exception cref="UpRejectedException">Another process holds it, or the folder can't be written.</exception>
    internal static FolderLock Acquire(string folder)
    {
        try
        {
            PrivateFolder.Create(folder);
        }
        catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
        {
            throw new UpRejectedException($"{folder} can't be used: {unwritable.Message}");
        }

        var path = Path.Combine(folder, FileName);
        try
        {
            return new FolderLock(new FileStream(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None));
        }
        catch (IOException) when (File.Exists(path))
        {
            // The file is there but can't be opened, so another process has it open exclusively.
            throw new UpRejectedException($"{folder} is in use by another 'raftctl up'.");
        }
        catch (Exception unwritable) when (unwritable is IOException or UnauthorizedAccessException)
        {
            throw new UpRejectedException($"{folder} can't be used: {unwritable.Message}");
        }
    }

    public void Dispose() => _file.Dispose();
}
