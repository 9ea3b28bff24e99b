using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Core.Backups.Age;
using RaftCluster.Shared;

namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>
/// Backups in a folder. Clear files are stored in the folder itself, and their headers name their history. A node
/// can't read an encrypted file, so those are stored in a subfolder that is named after the history.
/// </summary>
/// <param name="folder">The folder.</param>
/// <param name="identities">
/// The keys for the headers of encrypted files that were copied into the folder itself; null to ignore such files.
/// </param>
internal sealed class FolderStore(string folder, AgeIdentities? identities = null) : IBackupStore
{
    /// <inheritdoc/>
    public string Location => folder;

    /// <inheritdoc/>
    public string AddressOf(string history, string name) =>
        name.EndsWith(BackupFormat.EncryptedSuffix, StringComparison.Ordinal)
            ? Path.Combine(folder, history, name)
            : Path.Combine(folder, name);

    /// <inheritdoc/>
    public Task<List<ArchivedFile>> ListAsync(string? history, CancellationToken token)
    {
        var root = new DirectoryInfo(folder);
        // In a history's own folder, an encrypted file needs no header.
        var unplaced = FilesIn(root, history: "")
            .Where(file => !file.IsEncrypted || (identities is not null && !ArchivedFile.IsHistoryName(root.Name)))
            .ToList();
        var files = root.EnumerateDirectories()
            .Append(root)
            .Where(each => ArchivedFile.IsHistoryName(each.Name) && (history is null || each.Name == history))
            .SelectMany(each => FilesIn(each, each.Name).Where(file => each != root || file.IsEncrypted))
            .Concat(
                unplaced
                    .GroupBy(file => file.Prefix)
                    .SelectMany(WithHistories)
                    .GroupBy(file => file.History)
                    .SelectMany(same => HistoryIds.Assign([.. same], file => WithHistoryOfHeader(file).HistoryId))
            )
            .ToList();
        if (files.Count == 0 && unplaced.Find(file => file.IsEncrypted) is { } unread)
        {
            throw new BackupException(
                $"{unread.Address} is encrypted and not in its history's subfolder, so only its key shows what it "
                    + "restores: run verify or restore with that key as --identity",
                ExitCode.Usage
            );
        }

        return Task.FromResult(files.FindAll(file => history is null || file.History == history));
    }

    /// <inheritdoc/>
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
        var file = new FileStream(temporaryPath, FileMode.CreateNew, FileAccess.Write, FileShare.Read);
        try
        {
            long bytes;
            await using (file)
            {
                await write(file).ConfigureAwait(false);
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
            File.Delete(temporaryPath);
            throw;
        }
    }

    /// <inheritdoc/>
    public Stream OpenRead(ArchivedFile file) => BackupInput.OpenFile(file.Address);

    /// <inheritdoc/>
    public Task DeleteAsync(ArchivedFile file, CancellationToken token)
    {
        // No sync: a file that returns after a crash is removed after the next full backup.
        File.Delete(file.Address);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task<List<string>> ListMarkersAsync(string history, CancellationToken token)
    {
        var parent = new DirectoryInfo(Path.Combine(folder, history));
        var files = parent.Exists ? parent.GetFiles(OwnerMarker.Prefix + "*") : [];
        return Task.FromResult(files.Select(file => file.Name).Where(OwnerMarker.IsName).ToList());
    }

    /// <inheritdoc/>
    public Task WriteMarkerAsync(string history, string name, CancellationToken token)
    {
        var parent = Path.Combine(folder, history);
        CreateSubfolder(parent);
        File.Open(Path.Combine(parent, name), FileMode.OpenOrCreate, FileAccess.Write, FileShare.ReadWrite).Dispose();
        LocalDisk.Instance.SyncFolder(parent);
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task DeleteMarkerAsync(string history, string name, CancellationToken token)
    {
        File.Delete(Path.Combine(folder, history, name));
        LocalDisk.Instance.SyncFolder(Path.Combine(folder, history));
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task PrepareAsync(BackupOwner owner, Func<ArchivedFile, bool> isAbandoned, CancellationToken token)
    {
        var existed = Directory.Exists(folder);
        LocalDisk.Instance.CreateFolder(folder);
        if (!existed)
        {
            // Backups contain all rows, so a new folder is private. An existing one keeps its permissions, because
            // another user may fetch the backups.
            PrivateFolder.RestrictToOwner(folder);
        }

        string[] folders = [folder, Path.Combine(folder, owner.History)];
        foreach (var each in folders.Where(Directory.Exists))
        {
            foreach (var path in Directory.EnumerateFiles(each, $"{owner.Prefix}*{BackupFormat.Unfinished}"))
            {
                var address = path[..^BackupFormat.Unfinished.Length];
                if (ArchivedFile.Parse(address, owner.History, bytes: 0) is { } file && isAbandoned(file))
                {
                    File.Delete(path);
                }
            }
        }

        return Task.CompletedTask;
    }

    /// <inheritdoc/>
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

    private static IEnumerable<ArchivedFile> FilesIn(DirectoryInfo parent, string history) =>
        parent
            .EnumerateFiles()
            // Exists reads the length too, so a file that another node removes meanwhile causes no error.
            .Where(file => file.Exists)
            .Select(file => ArchivedFile.Parse(file.FullName, history, file.Length))
            .OfType<ArchivedFile>();

    /// <summary>
    /// Finds the history of files with one prefix. Usually the full backups are all of one history. Then the
    /// other files belong to it too: their headers are not read, and a damaged one can't hide from a restore.
    /// </summary>
    private IEnumerable<ArchivedFile> WithHistories(IEnumerable<ArchivedFile> files)
    {
        var backups = files.Where(file => !file.IsSegment).Select(WithHistoryOfHeader).ToList();
        var segments = files.Where(file => file.IsSegment);
        var histories = backups
            .Where(file => file.IsFull && !file.IsUnreadable)
            .Select(file => file.History)
            .ToHashSet();
        if (histories.Count == 1)
        {
            return backups.Concat(segments).Select(file => file with { History = histories.First() });
        }

        var all = backups.Concat(segments.Select(WithHistoryOfHeader)).ToList();
        histories.UnionWith(all.Where(file => !file.IsUnreadable).Select(file => file.History));
        return all.SelectMany(file =>
            file.IsUnreadable ? histories.Select(history => file with { History = history }) : [file]
        );
    }

    private ArchivedFile WithHistoryOfHeader(ArchivedFile file)
    {
        try
        {
            using var reader = BackupInput.Of(file.Address, identities).Open();
            return file with
            {
                History = BackupOwner.Of(reader.Header).History,
                HistoryId = HistoryIds.Of(reader.Header),
            };
        }
        catch (Exception unreadable)
            when (unreadable is BackupException or FileNotFoundException or UnauthorizedAccessException)
        {
            return file with { IsUnreadable = true };
        }
    }
}
