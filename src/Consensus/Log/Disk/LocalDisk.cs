using RaftCluster.Shared;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Log.Disk;

internal sealed class LocalDisk : IDisk
{
    private LocalDisk() { }

    public static LocalDisk Instance { get; } = new();

    public IReadOnlyList<string> List(string folder) =>
        Guard(
            "listing",
            folder,
            () => Directory.EnumerateFiles(folder).Select(path => Path.GetFileName(path)).ToList()
        );

    public IReadOnlyList<string> ListFolders(string folder) =>
        Guard(
            "listing",
            folder,
            () => Directory.EnumerateDirectories(folder).Select(path => Path.GetFileName(path)).ToList()
        );

    public void DeleteFolder(string folder) =>
        Guard(
            "deleting",
            folder,
            () =>
            {
                if (Directory.Exists(folder))
                {
                    DirectoryEntries.DeleteTree(folder);
                }
            }
        );

    /// <summary>
    /// Creates a folder and its missing parents. Each one's parent is synced, so that it survives a crash.
    /// </summary>
    public void CreateFolder(string folder)
    {
        var full = Path.GetFullPath(folder);
        if (Directory.Exists(full))
        {
            return;
        }

        var parent = Path.GetDirectoryName(full);
        if (parent is not null)
        {
            CreateFolder(parent);
        }

        Guard("making", full, () => Directory.CreateDirectory(full));
        if (parent is not null)
        {
            SyncFolder(parent);
        }
    }

    public PinnedDirectory Pin(string folder) => Guard("opening", folder, () => new PinnedDirectory(folder));

    public IDiskFile Open(string path, DiskOpen openMode)
    {
        var mode = openMode == DiskOpen.Create ? FileMode.OpenOrCreate : FileMode.Open;
        var access = openMode == DiskOpen.Read ? FileAccess.Read : FileAccess.ReadWrite;
        // Share everything and take no lock. The node's lock file ensures one process per folder, and tools may read
        // meanwhile.
        const FileShare sharing = FileShare.ReadWrite | FileShare.Delete;
        return new LocalFile(path, Guard("opening", path, () => File.OpenHandle(path, mode, access, sharing)));
    }

    public void Rename(string from, string to) =>
        Guard("renaming", from, () => DirectoryEntries.Move(from, to, overwrite: true));

    public void Delete(string path) => Guard("deleting", path, () => DirectoryEntries.Delete(path));

    /// <summary>Makes the names in a folder durable: those of files that were created, renamed or deleted.</summary>
    public void SyncFolder(string folder)
    {
        var error = Guard("sync", folder, () => DirectoryEntries.TrySync(folder));
        if (error != 0)
        {
            throw DiskException.FromErrno("sync", folder, offset: null, error);
        }
    }

    /// <summary>
    /// Runs a disk call, and turns its failure into a <see cref="DiskException"/> that names the operation and path.
    /// </summary>
    internal static T Guard<T>(string operation, string path, Func<T> action)
    {
        try
        {
            return action();
        }
        catch (Exception thrown) when (thrown is IOException and not DiskException or UnauthorizedAccessException)
        {
            throw DiskException.From(operation, path, offset: null, thrown);
        }
    }

    internal static void Guard(string operation, string path, Action action) =>
        Guard(
            operation,
            path,
            () =>
            {
                action();
                return true;
            }
        );
}
