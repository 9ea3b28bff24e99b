using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Shared;

namespace RaftCluster.Node.Core.Backups;

/// <summary>
/// The folder in which a node stores its scheduled backups. Files of other nodes or histories are ignored.
/// </summary>
internal sealed class BackupFolder
{
    private readonly string _folder;
    private readonly List<BackupFolderFile> _files;

    private BackupFolder(string folder, List<BackupFolderFile> files)
    {
        _folder = folder;
        _files = files;
    }

    /// <summary>The newest backup; null for none.</summary>
    public BackupFolderFile? Newest => _files.LastOrDefault();

    /// <summary>
    /// The newest full backup and its increments; empty if there is no full backup, or there is a gap between them.
    /// </summary>
    public IReadOnlyList<BackupFolderFile> Chain
    {
        get
        {
            var chain = _files[Math.Max(0, _files.FindLastIndex(file => !file.Header.IsIncrement))..];
            return
                chain.Count > 0
                && !chain[0].Header.IsIncrement
                && chain.Zip(chain.Skip(1)).All(pair => pair.Second.Header.Since <= pair.First.Header.Revision)
                ? chain
                : [];
        }
    }

    /// <summary>
    /// Opens a folder, creating it if necessary, and removes this node's unfinished backups that a crash left.
    /// </summary>
    /// <param name="folder">The folder.</param>
    /// <param name="owner">The node and history whose backups to list.</param>
    /// <exception cref="IOException">It can't be used.</exception>
    public static BackupFolder Open(string folder, BackupOwner owner)
    {
        var existed = Directory.Exists(folder);
        LocalDisk.Instance.CreateFolder(folder);
        if (!existed)
        {
            // Backups contain all rows, so a new folder is private. An existing one keeps its permissions, because
            // another user may fetch the backups.
            PrivateFolder.RestrictToOwner(folder);
        }

        var files = new List<BackupFolderFile>();
        foreach (var path in Directory.EnumerateFiles(folder, owner.Prefix + "*"))
        {
            if (path.EndsWith(BackupFormat.Suffix + BackupFormat.Unfinished, StringComparison.Ordinal))
            {
                LocalDisk.Instance.Delete(path);
            }
            else if (
                path.EndsWith(BackupFormat.Suffix, StringComparison.Ordinal)
                && HeaderOf(path) is { } header
                && owner.Owns(header)
            )
            {
                files.Add(new BackupFolderFile(path, header, new FileInfo(path).Length));
            }
        }

        return new BackupFolder(
            folder,
            [
                .. files
                    .OrderBy(file => file.Header.CreatedAt)
                    .ThenBy(file => file.Header.Index)
                    .ThenBy(file => file.Path, StringComparer.Ordinal),
            ]
        );
    }

    /// <summary>Writes a backup under a temporary name, and renames it once it is synced.</summary>
    /// <exception cref="IOException">The disk failed; nothing is left of it.</exception>
    public async Task<BackupFolderFile> SaveAsync(PreparedBackup backup, CancellationToken token)
    {
        var path = Path.Combine(_folder, backup.FileName);
        var temporaryPath = path + BackupFormat.Unfinished;
        try
        {
            long bytes;
            await using (var file = new FileStream(temporaryPath, FileMode.CreateNew, FileAccess.Write, FileShare.Read))
            {
                (bytes, _) = await backup.WriteAsync(file, token).ConfigureAwait(false);
            }

            using (var written = LocalDisk.Instance.Open(temporaryPath, DiskOpen.ReadWrite))
            {
                written.Sync();
            }

            LocalDisk.Instance.Rename(temporaryPath, path);
            LocalDisk.Instance.SyncFolder(_folder);
            var saved = new BackupFolderFile(path, backup.Header, bytes);
            _files.Add(saved);
            return saved;
        }
        catch
        {
            File.Delete(temporaryPath);
            throw;
        }
    }

    /// <summary>Removes all but the newest full backups, together with the increments on the removed ones.</summary>
    /// <param name="keep">The number of full backups to keep; at least 1.</param>
    /// <returns>How many files were removed.</returns>
    public int RemoveOld(int keep)
    {
        var full = _files.Where(file => !file.Header.IsIncrement).ToList();
        var first = full.Count > keep ? _files.IndexOf(full[^keep]) : 0;
        // Delete the increments first, because they are useless without their full backup.
        foreach (var file in _files.Take(first).Reverse())
        {
            LocalDisk.Instance.Delete(file.Path);
        }

        LocalDisk.Instance.SyncFolder(_folder);
        _files.RemoveRange(0, first);
        return first;
    }

    /// <summary>Reads a file's header; null if the file is not a backup that this version can read.</summary>
    private static BackupHeader? HeaderOf(string path)
    {
        try
        {
            using var reader = BackupReader.Open(path);
            return reader.Header;
        }
        catch (BackupException)
        {
            return null;
        }
    }
}

/// <summary>A backup in a folder.</summary>
/// <param name="Path">Its file.</param>
/// <param name="Header">Its header.</param>
/// <param name="Bytes">Its length.</param>
internal sealed record BackupFolderFile(string Path, BackupHeader Header, long Bytes);

/// <summary>Identifies the backups of one node in one history.</summary>
/// <param name="Cluster">The cluster's name.</param>
/// <param name="ClusterId">The cluster's id.</param>
/// <param name="Epoch">The history's epoch.</param>
/// <param name="Node">The node.</param>
internal sealed record BackupOwner(string Cluster, string ClusterId, int Epoch, string Node)
{
    /// <summary>The prefix of their file names.</summary>
    public string Prefix => $"{Cluster}-{Node}-e{Epoch}-";

    /// <summary>Whether a backup belongs to this owner.</summary>
    public bool Owns(BackupHeader header) =>
        header.ClusterId == ClusterId && header.Epoch == Epoch && header.Node == Node;
}
