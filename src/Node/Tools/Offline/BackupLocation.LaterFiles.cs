using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.Archive;
using RaftCluster.Node.Features.Backups.S3;

namespace RaftCluster.Node.Tools.Offline;

/// <content>
/// Finds the backups after a restore's target, in which <see cref="LaterBackups"/> looks for revoked tokens. If they
/// can't be listed, the restore goes on without those revocations, and warns.
/// </content>
internal sealed partial class BackupLocation
{
    /// <summary>The files of an archive that were listed last. They include all that follow the target.</summary>
    private IReadOnlyList<ArchivedFile> _listed = [];

    /// <summary>Whether a listing of later backups has failed.</summary>
    public bool LacksLaterFiles { get; private set; }

    /// <summary>
    /// The backups that may follow a restore's target, of any incarnation: those of the archive or the named files,
    /// and those beside them. Call it within <see cref="ReadChainAsync"/>, whose listing it reuses.
    /// </summary>
    public async Task<List<LaterFile>> LaterFilesAsync(BackupHeader restored)
    {
        if (_store is null)
        {
            var named = _arguments.Positional.ConvertAll(Path.GetFullPath);
            var folders = named.ConvertAll(path => Path.GetDirectoryName(path)!);
            return LaterFile.Among(InputsOf(named.Union(FilesIn(folders).Where(IsFinished))), restored, Warn);
        }

        var own = BackupOwner.Of(restored).History;
        var files = _singleFileUrl is null ? _listed : await FilesOfAsync(own);
        var savedByHand = _store is S3Store bucket
            ? await LooseObjectsAsync(bucket)
            : InputsOf(FilesIn([Path.TrimEndingDirectorySeparator(_store.Location)]).Where(IsSavedByHand));

        // Only a header tells a branch from another cluster with the same history name.
        var others = (await OtherHistoriesAsync(own)).ToLookup(file =>
            file.History == own || HistoryIds.IsBranch(file.HistoryId)
        );
        return
        [
            .. from file in LaterFile.Listed(files.Concat(others[false]), InputOf)
            select file.History == own ? file with { Branch = restored.Branch } : file,
            .. LaterFile.Among(savedByHand.Concat(others[true].Select(InputOf)), restored, Warn),
        ];

        static bool IsFinished(string path) => Path.GetExtension(path) != BackupFormat.Unfinished;

        // The listing has the files that are named as a node names them. Any other name may be an operator's.
        static bool IsSavedByHand(string path) =>
            ArchivedFile.Parse(path, history: "", bytes: 0) is null && IsFinished(path);
    }

    /// <summary>
    /// The files in some directories. An archive has its encrypted ones in a subdirectory for each history.
    /// </summary>
    private IEnumerable<string> FilesIn(List<string> folders)
    {
        var roots = folders.Union(folders.Where(IsOfHistory).Select(folder => Path.GetDirectoryName(folder)!)).ToList();
        return roots
            .Union(roots.SelectMany(root => TryList(root, Directory.GetDirectories)).Where(IsOfHistory))
            .SelectMany(folder => TryList(folder, Directory.GetFiles));

        static bool IsOfHistory(string folder) => ArchivedFile.IsHistoryName(Path.GetFileName(folder));

        string[] TryList(string folder, Func<string, string[]> list)
        {
            try
            {
                return list(folder);
            }
            catch (Exception failed) when (failed is IOException or UnauthorizedAccessException)
            {
                Warn($"{folder} can't be searched for later revocations: {failed.Message}");
                return [];
            }
        }
    }

    // A pipe has no length, and opening one would wait for its writer.
    private IEnumerable<BackupInput> InputsOf(IEnumerable<string> paths) =>
        paths.Select(path =>
            BackupInput.Of(path, _identities) with
            {
                OpenStream = () => HasBytes(path) ? BackupInput.OpenFile(path) : Stream.Null,
            }
        );

    private static bool HasBytes(string path) =>
        (File.ResolveLinkTarget(path, returnFinalTarget: true) ?? new FileInfo(path)) is FileInfo { Length: > 0 };

    private async Task<IEnumerable<BackupInput>> LooseObjectsAsync(S3Store bucket)
    {
        try
        {
            return from one in await bucket.ListLooseAsync(default)
                where LaterFile.HasSuffix(one.Address)
                select new BackupInput(
                    one.Address,
                    one.Bytes,
                    () => bucket.OpenRead(one.Address, one.Bytes),
                    _identities
                );
        }
        catch (Exception failed) when (failed is BackupException or S3RejectedException)
        {
            Warn($"the backups that were put into the bucket by hand can't be listed: {failed.Message}");
            return [];
        }
    }

    // Credentials that may only read one file suffice to restore it.
    private async Task<IEnumerable<ArchivedFile>> FilesOfAsync(string history)
    {
        try
        {
            return (await ListAsync(history, start: null)).SelectMany(one => one.Files);
        }
        catch (S3RejectedException failed)
        {
            LacksLaterFiles = true;
            Warn($"REVOKED TOKENS MAY WORK AGAIN: the later backups can't be listed: {failed.Message}");
            return [];
        }
    }

    private async Task<List<ArchivedFile>> OtherHistoriesAsync(string own)
    {
        // The user may have named the subdirectory of one history.
        using var parent =
            _store is FolderStore && Path.GetFileName(Path.TrimEndingDirectorySeparator(_store.Location)) == own
                ? new FolderStore(Path.GetFullPath(Path.Combine(_store.Location, "..")), _identities)
                : null;
        var isHistoryChosen = _history is not null || _singleFileUrl is not null || parent is not null;
        if (!isHistoryChosen)
        {
            // Then the archive has only one, or the restore would have failed.
            return [];
        }

        try
        {
            var all = (parent ?? _store!).ListAsync(history: null, start: null, default);
            var listed = _listed.Select(file => file.HistoryId).Append(null).ToHashSet();
            return await all.Where(file => file.History != own || !listed.Contains(file.HistoryId))
                .Where(file => ArchivedFile.IsHistoryName(file.History))
                .ToListAsync();
        }
        catch (Exception failed) when (failed is BackupException or S3RejectedException or UnauthorizedAccessException)
        {
            LacksLaterFiles = true;
            Warn($"REVOKED TOKENS MAY WORK AGAIN: the cluster's other incarnations can't be listed: {failed.Message}");
            return [];
        }
    }
}
