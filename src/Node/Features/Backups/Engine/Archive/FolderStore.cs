using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Shared;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// Stores scheduled backups in a folder, which several nodes and several histories may share. A history is one epoch of
/// one cluster. Its name has the cluster id, but a file's name does not, so the history is found in one of two ways:
/// <code>
/// FOLDER/FILE               not encrypted: the file's header names its history
/// FOLDER/HISTORY/FILE.age   encrypted: a node can't read the header, so the subfolder names the history
/// </code>
/// </summary>
/// <param name="identities">
/// The keys for the headers of encrypted files that were copied into the folder itself; null to ignore such files.
/// </param>
internal sealed class FolderStore(string folder, AgeIdentities? identities = null) : IBackupStore
{
    public string Location => folder;

    public IBackupStore Below(string name) => new FolderStore(Path.Combine(folder, name), identities);

    public string AddressOf(string history, string name) =>
        name.EndsWith(BackupFormat.EncryptedSuffix, StringComparison.Ordinal)
            ? Path.Combine(folder, history, name)
            : Path.Combine(folder, name);

    public IAsyncEnumerable<ArchivedFile> ListAsync(string? history, ListingStart? start, CancellationToken token) =>
        new FolderListing(folder, history, start, identities).Files().ToAsyncEnumerable();

    public async Task<long> WriteAsync(
        string address,
        long expectedBytes,
        Func<Stream, Task> write,
        CancellationToken token
    )
    {
        var disk = LocalDisk.Instance;
        var parent = Path.GetDirectoryName(address)!;
        CreateSubfolder(parent);
        var temporaryPath = address + BackupFormat.Unfinished;
        var file = new LargeFileStream(
            new FileStream(temporaryPath, FileMode.CreateNew, FileAccess.Write, FileShare.Read)
        );
        try
        {
            long bytes;
            await using (file)
            {
                await write(file);
                bytes = file.Length;
            }

            using (var written = disk.Open(temporaryPath, DiskOpen.ReadWrite))
            {
                written.Sync();
            }

            disk.Rename(temporaryPath, address);
            disk.SyncFolder(parent);
            return bytes;
        }
        catch
        {
            DirectoryEntries.Delete(temporaryPath);
            throw;
        }
    }

    public Stream OpenRead(ArchivedFile file) => BackupInput.OpenFile(file.Address);

    public Task DeleteAsync(ArchivedFile file, CancellationToken token)
    {
        // No sync: a file that returns after a crash is removed after the next full backup.
        DirectoryEntries.Delete(file.Address);
        return Task.CompletedTask;
    }

    public Task<List<string>> ListMarkersAsync(string history, CancellationToken token)
    {
        var parent = new DirectoryInfo(Path.Combine(folder, history));
        var files = parent.Exists ? parent.GetFiles(OwnerMarker.Prefix + "*") : [];
        return Task.FromResult(files.Select(file => file.Name).Where(OwnerMarker.IsName).ToList());
    }

    public Task WriteMarkerAsync(string history, string name, CancellationToken token)
    {
        var parent = Path.Combine(folder, history);
        CreateSubfolder(parent);
        File.Open(Path.Combine(parent, name), FileMode.OpenOrCreate, FileAccess.Write, FileShare.ReadWrite).Dispose();
        LocalDisk.Instance.SyncFolder(parent);
        return Task.CompletedTask;
    }

    public Task DeleteMarkerAsync(string history, string name, CancellationToken token)
    {
        DirectoryEntries.Delete(Path.Combine(folder, history, name));
        LocalDisk.Instance.SyncFolder(Path.Combine(folder, history));
        return Task.CompletedTask;
    }

    /// <summary>
    /// Creates the folder if necessary, and deletes the unfinished files that nobody writes any more.
    /// </summary>
    public Task PrepareAsync(BackupOwner owner, Func<ArchivedFile, bool> isAbandoned, CancellationToken token)
    {
        var existed = Directory.Exists(folder);
        LocalDisk.Instance.CreateFolder(folder);
        if (!existed)
        {
            // Backups contain all rows, so a new folder is private. An existing one keeps its permissions, because
            // another user may fetch the backups.
            PrivateFolder.TryRestrictToOwner(folder);
        }

        string[] folders = [folder, Path.Combine(folder, owner.History)];
        foreach (var each in folders.Where(Directory.Exists))
        {
            foreach (var path in Directory.EnumerateFiles(each, $"*{BackupFormat.Unfinished}"))
            {
                var address = path[..^BackupFormat.Unfinished.Length];
                if (ArchivedFile.Parse(address, owner.History, bytes: 0) is { } file && isAbandoned(file))
                {
                    DirectoryEntries.Delete(path);
                }
            }
        }

        return Task.CompletedTask;
    }

    public void Dispose() { }

    private void CreateSubfolder(string path)
    {
        // Only PrepareAsync creates the folder itself, so that the node notices when it is removed.
        if (!Directory.Exists(path) && Directory.Exists(folder))
        {
            LocalDisk.Instance.CreateFolder(path);
            LocalDisk.Instance.SyncFolder(folder);
        }
    }
}
