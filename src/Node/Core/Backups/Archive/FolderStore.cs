using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Core.Backups.Age;
using RaftCluster.Shared;

namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>
/// Stores scheduled backups in a folder, which several nodes and several histories may share. A history is one epoch of
/// one cluster. Its name has the cluster id, but a file's name does not, so the history is found in one of two ways:
/// <code>
/// FOLDER/FILE               not encrypted: the file's header names its history
/// FOLDER/HISTORY/FILE.age   encrypted: a node can't read the header, so the subfolder names the history
/// </code>
/// </summary>
/// <param name="folder">The folder.</param>
/// <param name="identities">
/// The keys for the headers of encrypted files that were copied into the folder itself; null to ignore such files.
/// </param>
internal sealed class FolderStore(string folder, AgeIdentities? identities = null) : IBackupStore
{
    /// <summary>The history of a file whose header was not read, or could not be.</summary>
    private const string UnknownHistory = "";

    /// <summary>How often the folder is listed at most, if files vanish during the listing.</summary>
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
    /// <remarks>
    /// Each file must get its history. That is easy for a file in a subfolder, which names it. A loose file, one that
    /// lies directly in the folder, takes the three steps below. For example, node A's loose full backups are all of
    /// the history H, so step 1 gives H to all its files. Node B has only one loose file, whose header is damaged. Step
    /// 2 lists it under H too, if its name fits. Step 3 matters only if two clusters have both had the name H.
    /// </remarks>
    private List<ArchivedFile> ListOnce(string? history)
    {
        var root = new DirectoryInfo(folder);
        var looseFiles = ListLooseFiles(root);
        var files = ListHistoryFolders(root, history);

        // 1. Read the histories from the headers, node by node. The names of one node's files share a prefix.
        var identified = looseFiles.GroupBy(file => file.Prefix).SelectMany(WithHistories).ToList();

        // 2. Guess the histories that are still unknown.
        var withHistories = GiveUnreadableFilesHistories(identified, filesInSubfolders: files);

        // 3. Add the random history ids from the headers, which tell apart clusters with the same history name.
        files.AddRange(
            withHistories
                .GroupBy(file => file.History)
                .SelectMany(sameName => HistoryIds.Assign([.. sameName], file => WithHistoryOfHeader(file).HistoryId))
        );

        // Without this error, a folder of encrypted files would seem to have no backups.
        if (files.Count == 0 && looseFiles.Find(file => file.IsEncrypted) is { } unread)
        {
            throw new BackupException(
                $"{unread.Address} is encrypted and not in its history's subfolder, so only its key shows what it "
                    + "restores: run verify or restore with that key as --identity",
                ExitCode.Usage
            );
        }

        return files;
    }

    /// <summary>
    /// Lists the loose files: those directly in the folder, whose history only their header shows. Encrypted ones are
    /// left out if no keys were given, or if the folder is itself that of a history.
    /// </summary>
    private List<ArchivedFile> ListLooseFiles(DirectoryInfo root)
    {
        var includesEncrypted = identities is not null && !ArchivedFile.IsHistoryName(root.Name);
        return FilesIn(root, UnknownHistory).Where(file => !file.IsEncrypted || includesEncrypted).ToList();
    }

    /// <summary>
    /// Lists the files whose folder names their history. That may be the root itself, if the user has named the
    /// subfolder of one history. Only its encrypted files count then, because the others are loose files.
    /// </summary>
    private static List<ArchivedFile> ListHistoryFolders(DirectoryInfo root, string? history) =>
        root.EnumerateDirectories()
            .Append(root)
            .Where(each => ArchivedFile.IsHistoryName(each.Name) && (history is null || each.Name == history))
            .SelectMany(each => FilesIn(each, each.Name).Where(file => each != root || file.IsEncrypted))
            .ToList();

    /// <summary>
    /// Returns the loose files, with each one of unknown history repeated for every known history that fits its name.
    /// A restore then reports the damage or the missing key, instead of silently ending before that file.
    /// </summary>
    private static IEnumerable<ArchivedFile> GiveUnreadableFilesHistories(
        List<ArchivedFile> looseFiles,
        List<ArchivedFile> filesInSubfolders
    )
    {
        var histories = filesInSubfolders
            .Concat(looseFiles)
            .Select(file => file.History)
            .Where(name => name != UnknownHistory)
            .ToHashSet();
        return looseFiles.SelectMany(file =>
            file.History == UnknownHistory
                ? histories.Where(file.MayBeOf).Select(name => file with { History = name })
                : [file]
        );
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
    /// Finds the histories of one node's loose files. Usually its full backups are all of one history. Then all its
    /// files get that history, even damaged ones, so that a restore reports those. This also saves reading the headers
    /// of the segments, the many small files with the revisions between two backups.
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

    /// <summary>Fills in what a file's header says of its history, or marks the file as unreadable.</summary>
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
