using RaftCluster.Node.Features.Backups.Age;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>Saves the available tables while a complete backup is impossible.</summary>
/// <remarks>
/// These files have a subdirectory of their own. Among the others, a node of any release would count them by their
/// names and expire complete backups, and a restore would choose them unasked.
/// </remarks>
internal sealed class PartialBackups(BackupSource source, IBackupStore parent, BackupSchedule schedule)
{
    private readonly IBackupStore _store = parent.Below("partial");

    /// <summary>Saves one, unless the last is younger than the schedule's interval. The caller holds a slot.</summary>
    /// <returns>The path or URL of the newest one.</returns>
    public async Task<string> SaveIfDueAsync(
        AgeRecipients? recipients,
        DateTimeOffset caughtUpAt,
        CancellationToken token
    )
    {
        await PrepareAsync(token);
        var earlier = await ListOwnAsync(token);
        if (earlier.FindLast(file => (caughtUpAt - file.CreatedAt).Duration() < schedule.Every) is { } recent)
        {
            return recent.Address;
        }

        using var backup = await source.PrepareFullAsync(token, new(AllowsPartial: true), caughtUpAt);
        var name = PreparedBackup.NameOf(backup.Header, isEncrypted: recipients is not null);
        var address = _store.AddressOf(source.Owner.History, name);
        var expectedBytes = backup.ExpectedBytes + (source.Report?.Newest?.Bytes ?? 0);
        await _store.WriteAsync(address, expectedBytes, target => backup.WriteAsync(target, recipients, token), token);
        await RemoveAsync(earlier.SkipLast(schedule.Keep - 1), token);
        return address;
    }

    /// <summary>Removes those that are older than all complete backups that are retained.</summary>
    public async Task RemoveExpiredAsync(Func<ArchivedFile, bool> isExpired, CancellationToken token)
    {
        // Most nodes never make one, and should get no empty directory.
        if (_store is not FolderStore || Directory.Exists(_store.Location))
        {
            await PrepareAsync(token);
            await RemoveAsync((await ListOwnAsync(token)).Where(isExpired), token);
        }
    }

    private Task PrepareAsync(CancellationToken token) =>
        _store.PrepareAsync(source.Owner, isAbandoned: file => file.Prefix == source.Owner.Prefix, token);

    private Task RemoveAsync(IEnumerable<ArchivedFile> files, CancellationToken token) =>
        Task.WhenAll(files.Select(file => _store.DeleteAsync(file, token)));

    private async Task<List<ArchivedFile>> ListOwnAsync(CancellationToken token)
    {
        var owner = source.Owner;
        var files = await _store.ListAsync(owner.History, start: null, token).ToListAsync(token);

        // A listing has no ids only in a store that is reserved for this history.
        var id = HistoryIds.OfBranch(source.Branch) ?? source.FinalHistoryId ?? owner.ClusterId;
        return ArchivedFile.InOrder(
            files.Where(file => file.Prefix == owner.Prefix && !file.IsUnreadable && (file.HistoryId ?? id) == id)
        );
    }
}
