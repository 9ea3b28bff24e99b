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

    /// <summary>Whether some backups could not be listed or identified.</summary>
    public bool LacksLaterFiles { get; private set; }

    /// <summary>
    /// The backups that may be later than some rows, of any incarnation: those of the archive or the named files, and
    /// those beside them.
    /// </summary>
    /// <param name="needsOlder">
    /// Whether the listing of <see cref="ReadChainAsync"/> is too short: old files may have rolled-back writes.
    /// </param>
    public async Task<List<LaterFile>> LaterFilesAsync(Incarnation own, bool needsOlder)
    {
        if (_store is null)
        {
            var named = _arguments.Positional.ConvertAll(Path.GetFullPath);
            var folders = named.ConvertAll(path => Path.GetDirectoryName(path)!);
            return ByHeaders(InputsOf(named.Union(FilesIn(folders).Where(IsFinished))), own);
        }

        var files = needsOlder || _listed is [] || _history is not null ? await AllFilesAsync(own.History) : _listed;
        var savedByHand = _store is S3Store bucket
            ? await LooseObjectsAsync(bucket)
            : InputsOf(FilesIn([Path.TrimEndingDirectorySeparator(_store.Location)]).Where(IsSavedByHand));

        // Only a header tells a branch from another cluster with the same history name.
        var isInDoubt = files
            .Where(file => ArchivedFile.IsHistoryName(file.History))
            .ToLookup(file =>
                HistoryIds.IsBranch(file.HistoryId)
                || (
                    file.History == own.History
                    && file.HistoryId is { } id
                    && id != (own.HistoryId ?? own.Owner.ClusterId)
                )
            );
        return
        [
            .. LaterFile.Listed(isInDoubt[false], InputOf),
            .. ByHeaders(savedByHand.Concat(isInDoubt[true].Select(InputOf)), own),
        ];

        static bool IsFinished(string path) => Path.GetExtension(path) != BackupFormat.Unfinished;

        // The listing has the files that are named as a node names them. Any other name may be an operator's.
        static bool IsSavedByHand(string path) =>
            ArchivedFile.Parse(path, history: "", bytes: 0) is null && IsFinished(path);
    }

    /// <summary>Finds the backups among files that no listing describes.</summary>
    private List<LaterFile> ByHeaders(IEnumerable<BackupInput> inputs, Incarnation own)
    {
        List<LaterFile> found = [];
        List<string> errors = [];
        foreach (var input in inputs)
        {
            try
            {
                var header = input.ReadHeader();
                found.AddRange(own.IsNamesake(header) ? [] : [LaterFile.Of(input, header)]);
            }
            catch (Exception failed) when (failed is BackupException or IOException or UnauthorizedAccessException)
            {
                errors.AddRange(LaterFile.HasSuffix(input.Name) ? [failed.Message] : []);
            }
        }

        if (errors is [var first, ..])
        {
            LacksLaterFiles = true;
            Warn($"{errors.Count} files beside the backup can't be searched for later revocations, such as: {first}");
        }

        return found;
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

    /// <summary>Lists the files of all incarnations, or else as many as the credentials allow.</summary>
    private async Task<IReadOnlyList<ArchivedFile>> AllFilesAsync(string own)
    {
        // The user may have named the subdirectory of one history.
        using var parent =
            _store is FolderStore && Path.GetFileName(Path.TrimEndingDirectorySeparator(_store.Location)) == own
                ? new FolderStore(Path.GetFullPath(Path.Combine(_store.Location, "..")), _identities)
                : null;
        return await TryListAsync(parent ?? _store!, history: null) ?? await TryListAsync(_store!, own) ?? _listed;

        async Task<IReadOnlyList<ArchivedFile>?> TryListAsync(IBackupStore store, string? history)
        {
            try
            {
                return await store.ListAsync(history, start: null, default).ToListAsync();
            }
            catch (Exception failed) when (LaterFile.IsFaultOfFile(failed))
            {
                LacksLaterFiles = true;
                var what = history is null ? "the cluster's other incarnations" : "the later backups";
                Warn($"REVOKED TOKENS MAY WORK AGAIN: {what} can't be listed: {failed.Message}");
                return null;
            }
        }
    }
}
