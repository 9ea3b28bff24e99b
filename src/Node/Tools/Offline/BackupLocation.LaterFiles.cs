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

    /// <summary>
    /// The backups that may follow a restore's target, of any incarnation: those of the archive, or else the named
    /// files and those beside them. Call it within <see cref="ReadChainAsync"/>, whose listing it reuses.
    /// </summary>
    public async Task<List<LaterFile>> LaterFilesAsync(long revision, DateTimeOffset time, BackupHeader restored)
    {
        if (_store is null)
        {
            return LaterFile.Beside(_arguments.Positional, revision, time, restored, _identities, Warn);
        }

        var own = BackupOwner.Of(restored).History;
        var files = _singleFileUrl is null ? _listed : await FilesOfAsync(own);
        return
        [
            .. from file in files.Concat(await OtherHistoriesAsync(own))
            select new LaterFile(InputOf(file), file.History, file.Since, file.Revision, file.CreatedAt),
        ];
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
            return await all.Where(file => file.History != own && ArchivedFile.IsHistoryName(file.History))
                .ToListAsync();
        }
        catch (Exception failed) when (failed is BackupException or S3RejectedException or UnauthorizedAccessException)
        {
            Warn($"REVOKED TOKENS MAY WORK AGAIN: the cluster's other incarnations can't be listed: {failed.Message}");
            return [];
        }
    }
}
