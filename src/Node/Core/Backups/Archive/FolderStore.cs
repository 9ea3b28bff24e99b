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
    /// <summary>The history of a file whose header was not read, or could not be.</summary>
    private const string UnknownHistory = "";

    private const int MaxListings = 3;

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
        // A node may remove old files while their headers are read. Without those headers, histories could be confused.
        var files = ListOnce(history);
        for (var attempt = 1; attempt < MaxListings && files.Exists(HasVanished); attempt++)
        {
            files = ListOnce(history);
        }

        return Task.FromResult(files.FindAll(file => history is null || file.History == history));

        static bool HasVanished(ArchivedFile file) => file.IsUnreadable && !File.Exists(file.Address);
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

    /// <summary>Lists the folder itself, and the subfolder of a history, or of each if that is null.</summary>
    private List<ArchivedFile> ListOnce(string? history)
    {
        var root = new DirectoryInfo(folder);
        // Files directly in the folder need their headers read to know their history. Encrypted ones don't if the
        // folder is itself named after a history, as when the user names one subfolder.
        var unplaced = FilesIn(root, UnknownHistory)
            .Where(file => !file.IsEncrypted || (identities is not null && !ArchivedFile.IsHistoryName(root.Name)))
            .ToList();
        var files = root.EnumerateDirectories()
            .Append(root)
            .Where(each => ArchivedFile.IsHistoryName(each.Name) && (history is null || each.Name == history))
            .SelectMany(each => FilesIn(each, each.Name).Where(file => each != root || file.IsEncrypted))
            .ToList();
        var read = unplaced.GroupBy(file => file.Prefix).SelectMany(WithHistories).ToList();

        // A file with an unreadable header may be of any history that fits its name. Each of those gets it, so that a
        // restore reports the damage or the missing key, and does not end before that file.
        var histories = files
            .Concat(read)
            .Select(file => file.History)
            .Where(name => name != UnknownHistory)
            .ToHashSet();
        var placed = read.SelectMany(file =>
            file.History == UnknownHistory
                ? histories.Where(file.MayBeOf).Select(name => file with { History = name })
                : [file]
        );
        files.AddRange(
            placed
                .GroupBy(file => file.History)
                .SelectMany(same => HistoryIds.Assign([.. same], file => WithHistoryOfHeader(file).HistoryId))
        );

        // Otherwise a folder of encrypted files would seem to have no backups.
        if (files.Count == 0 && unplaced.Find(file => file.IsEncrypted) is { } unread)
        {
            throw new BackupException(
                $"{unread.Address} is encrypted and not in its history's subfolder, so only its key shows what it "
                    + "restores: run verify or restore with that key as --identity",
                ExitCode.Usage
            );
        }

        return files;
    }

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

        return backups.Concat(segments.Select(WithHistoryOfHeader));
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
                HistoryTime = reader.Header.Time,
            };
        }
        catch (Exception unreadable)
            when (unreadable is BackupException or FileNotFoundException or UnauthorizedAccessException)
        {
            return file with { IsUnreadable = true };
        }
    }
}
