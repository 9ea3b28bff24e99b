using System.Threading.Channels;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// The background task that writes this node's full backups and increments into a folder or a bucket (the store), and
/// removes old files. Each round lists the store if that is due, makes a backup if one is due, and then waits.
/// </summary>
/// <remarks>
/// It also starts the <see cref="SegmentArchiver"/>, which saves new revisions in small files (segments) between the
/// backups, and wakes this task when it needs a listing or a full backup. For example, a full backup has the rows at
/// revision 100, an increment adds 101 to 500, and a segment 501 to 510.
/// A store that the whole cluster shares is called an archive.
/// <para>
/// <c>_source</c> makes backups from this node's rows, and holds the status report. <c>_archive</c> lists, writes and
/// removes the files, and its <c>Ledger</c> knows which revisions they have. Recipients are the public keys that
/// backups are encrypted to.
/// </para>
/// </remarks>
internal sealed partial class BackupScheduler : IAsyncDisposable
{
    /// <summary>With frequent segments, a small archive is listed again after this many of their intervals.</summary>
    private const int SegmentsPerListing = 30;

    /// <summary>How often the delay before a retry doubles at most, while backups keep failing.</summary>
    private const int MaxDoublings = 6;

    /// <summary>The maximum delay before a failed backup is retried.</summary>
    private static readonly TimeSpan _maxRetryDelay = TimeSpan.FromMinutes(1);

    /// <summary>How often a node without segments looks for new recipients, or for its final history id.</summary>
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(5);

    /// <summary>How often an archive is listed, unless it is large or its segments come very often.</summary>
    private static readonly TimeSpan _listingInterval = TimeSpan.FromMinutes(1);

    /// <summary>
    /// The minimum interval between listings, for each file that the last one had. A request lists 1,000 files, so this
    /// allows two requests a minute.
    /// </summary>
    private static readonly TimeSpan _listingIntervalPerFile = TimeSpan.FromMilliseconds(30);

    private static readonly TimeSpan _advanceTimeout = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan _stopTimeout = TimeSpan.FromSeconds(15);

    private readonly BackupSource _source;
    private readonly NodeArchive _archive;
    private readonly SegmentArchiver _segments;
    private readonly PartialBackups _partial;
    private readonly BackupSchedule _schedule;
    private readonly AuditLog? _audit;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly Channel<bool> _wakeUps = Channel.CreateBounded<bool>(1);
    private readonly BackgroundLoops _loops = new();

    private Task? _ended;
    private int _failedBackups;

    // The timestamp of the last listing.
    private long _listedAt;

    /// <summary>
    /// Starts the tasks, and records each full backup and increment in the audit log, unless that is null. The data
    /// folder gets the <see cref="BackupJournal"/>.
    /// </summary>
    public BackupScheduler(
        BackupSource source,
        IBackupStore store,
        BackupSchedule schedule,
        string dataFolder,
        IConsensus consensus,
        AuditLog? audit,
        TimeProvider time,
        ILogger log
    )
    {
        _source = source;
        var journal = new BackupJournal(dataFolder);
        var ownership = new FileOwnership(source, store, schedule, journal, consensus, log);
        _archive = new NodeArchive(source, store, schedule, journal, ownership, consensus, time, log);
        _partial = new PartialBackups(source, store, schedule);
        _schedule = schedule;
        _audit = audit;
        _time = time;
        _log = log;
        source.Report = new BackupReport(store.Location, Newest: null, Next: null, Error: null)
        {
            IsEncrypted = schedule.Encryption is not null,
            Store = store,
            Segments = schedule.ArchiveEvery is { } every ? new SegmentReport(every, time, time.GetTimestamp()) : null,
        };
        _segments = new SegmentArchiver(source, _archive, schedule, () => _wakeUps.Writer.TryWrite(true), time, log);
        _loops.Start("scheduled backups", OnFailure.Restart, stop => Task.Run(() => RunAsync(stop), stop));
        if (schedule.ArchiveEvery is not null)
        {
            _loops.Start("archived segments", OnFailure.Restart, _segments.RunAsync);
        }
    }

    /// <summary>Ends the tasks at a clean stop, and saves a last segment if the node makes segments.</summary>
    public Task StopAsync() => _ended ??= EndAsync(savesSegment: _schedule.ArchiveEvery is not null);

    public async ValueTask DisposeAsync() => await (_ended ??= EndAsync(savesSegment: false));

    private async Task EndAsync(bool savesSegment)
    {
        var stopping = _loops.DisposeAsync().AsTask();
        var ending = Task.Run(async () =>
        {
            await stopping;
            await (savesSegment ? _segments.SaveLastAsync() : Task.CompletedTask);
        });
        try
        {
            await BackgroundTasks
                .WatchAsync("end of the scheduled backups", OnFailure.Log, ending)
                .WaitAsync(_stopTimeout);
        }
        catch (TimeoutException)
        {
            // A call to a hung disk can't be cancelled.
            LogAbandoned(_log, _archive.Location);
        }
    }

    private async Task RunAsync(CancellationToken token)
    {
        var needsListing = true;
        while (true)
        {
            try
            {
                // A listing also writes the marker file that reserves the store for this cluster. The marker needs the
                // cluster's random history id, so a new cluster lists again as soon as it has agreed on that.
                needsListing |= TimeUntilListing() == TimeSpan.Zero || _archive.CanWriteMarker;
                if (_wakeUps.Reader.TryRead(out _) || needsListing)
                {
                    await ListAsync(listsAll: false, token);
                    _listedAt = _time.GetTimestamp();
                }

                await BackUpIfDueAsync(token);
                needsListing = false;
                await WaitAsync(TimeUntilListing(), token);
            }
            catch (Exception failed) when (_archive.CanRetry(failed))
            {
                needsListing = true;
                await Task.Delay(ReportFailure(OneLine.Of(failed)), _time, token);
            }
            catch (Exception unexpected) when (!token.IsCancellationRequested)
            {
                // Show the error in the status. BackgroundTasks then logs the exception, and restarts this task.
                _source.UpdateReport(report => report with { Error = OneLine.Of(unexpected) });
                throw;
            }
        }
    }

    private async Task<List<ArchivedFile>> ListAsync(bool listsAll, CancellationToken token)
    {
        _source.UpdateReport(report => report with { ListingSince = Environment.TickCount64 });
        try
        {
            return await _archive.RefreshAsync(listsAll, token);
        }
        finally
        {
            _source.UpdateReport(report => report with { ListingSince = null });
        }
    }

    /// <summary>Waits for a pause, or until the archiver of segments wakes this loop.</summary>
    private async Task WaitAsync(TimeSpan pause, CancellationToken token)
    {
        // Two things need a round before the pause is over: new recipients, and a marker that can now be written. The
        // archiver of segments wakes this loop for them. Without it, the loop must poll.
        var expectsChange = _schedule.Encryption is not null || _archive.LacksMarker;
        var polls = expectsChange && _schedule.ArchiveEvery is null && pause > _pollInterval;
        using var limit = new TimeLimit(polls ? _pollInterval : pause, _time, token);
        try
        {
            await _wakeUps.Reader.WaitToReadAsync(limit.Token);
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            // The pause is over.
        }
    }

    private async Task BackUpIfDueAsync(CancellationToken token)
    {
        var recipients = _schedule.Encryption?.ReadRecipients();
        var needsFull = NeedsFullNow(recipients);
        if (!needsFull && TimeUntilNext() > TimeSpan.Zero)
        {
            _failedBackups = 0;
            ReportSuccess();
            return;
        }

        // The attempt counts as failed until it has ended, because any step below may throw.
        _failedBackups++;
        var made = await MakeAuditedAsync(needsFull, recipients, token);
        if (made.IsFull && recipients is not null)
        {
            _schedule.Encryption!.RecordFullBackup(recipients);
        }

        ReportSuccess();
        LogMade(_log, made.IsFull ? "a full backup" : "an incremental backup", made.Address, made.Revision, made.Bytes);
        if (made.IsFull)
        {
            await RemoveExpiredAsync(made, token);
        }

        _failedBackups = 0;
    }

    /// <summary>Removes the files that a new full backup makes unnecessary, once a listing shows that backup.</summary>
    private async Task RemoveExpiredAsync(ArchivedFile made, CancellationToken token)
    {
        var files = await ListAsync(listsAll: true, token);
        if (!files.Exists(file => file.Name == made.Name))
        {
            throw new IOException($"{made.Address} was stored, but is missing from the list of files");
        }

        if (BackupRetention.Expired(files, made, _schedule) is not { } isExpired)
        {
            return;
        }

        var (removed, failure) = await _archive.RemoveExpiredAsync(files, isExpired, token);
        _source.UpdateReport(report => report with { RemovalError = failure });
        if (removed > 0)
        {
            LogRemoved(_log, removed, _archive.Location);
        }

        if (failure is null)
        {
            await _partial.RemoveExpiredAsync(isExpired, token);
        }
    }

    /// <summary>Whether a full backup is needed at once, because new files have nothing to build on.</summary>
    private bool NeedsFullNow(AgeRecipients? recipients)
    {
        var ledger = _archive.Ledger;
        if (ledger.ArchivedRevision is not { } archived)
        {
            return true; // There is no full backup yet.
        }

        if (HasEncryptionChanged(ledger.Newest!, recipients) || IsOfOtherBranch(ledger.Newest!))
        {
            return true;
        }

        // The next segment needs the node's history after the archived revision. A replica that is still behind the
        // archive has dropped none of that.
        var hasGap =
            _schedule.ArchiveEvery is not null && archived <= _source.Revision && !_source.HasHistorySince(archived);
        if (hasGap)
        {
            LogGap(_log, _archive.Location, archived);
        }

        return hasGap;
    }

    /// <summary>Whether encryption was turned on or off, or the keys differ from the last full backup's.</summary>
    private bool HasEncryptionChanged(ArchivedFile newest, AgeRecipients? recipients) =>
        recipients is null
            ? newest.IsEncrypted
            : !newest.IsEncrypted || !_schedule.Encryption!.HasFullBackupFor(recipients);

    /// <summary>
    /// Whether a file has a branch name that the next file would not get, so that a restore would not combine the two.
    /// </summary>
    /// <remarks>
    /// A cluster that restarts from old copies of its disks keeps its history id, but reuses revisions. While the store
    /// still has files of the abandoned history, the node marks its new files with a branch name.
    /// </remarks>
    private bool IsOfOtherBranch(ArchivedFile file) =>
        HistoryIds.IsBranch(file.HistoryId) && file.HistoryId != HistoryIds.OfBranch(_source.Branch);

    /// <summary>
    /// Makes a backup and records it in the audit log. If the record can't be written, no backup is made, and it is
    /// retried like any other failure.
    /// </summary>
    private async Task<ArchivedFile> MakeAuditedAsync(
        bool needsFull,
        AgeRecipients? recipients,
        CancellationToken token
    )
    {
        if (_audit is null)
        {
            return await MakeAsync(needsFull, recipients, token);
        }

        var entry = await _audit.BeginAsync(
            AuditAction.OfNode("backup.scheduled", json => json.WriteString("folder", _archive.Location)),
            timeout: TimeSpan.FromSeconds(30)
        );
        ArchivedFile made;
        try
        {
            made = await MakeAsync(needsFull, recipients, token);
        }
        catch (Exception failed) when (failed is not OperationCanceledException)
        {
            await _audit.EndAsync(entry, AuditLog.NotApplied, json => json.WriteString("error", OneLine.Of(failed)));
            throw;
        }

        await _audit.EndAsync(
            entry,
            AuditLog.Applied,
            json =>
            {
                json.WriteString("file", made.Address);
                json.WriteNumber("revision", made.Revision);
            }
        );
        return made;
    }

    /// <summary>
    /// Waits until this replica has all acknowledged writes and a backup slot is free. Then it stores an increment or a
    /// full backup.
    /// </summary>
    private async Task<ArchivedFile> MakeAsync(bool needsFull, AgeRecipients? recipients, CancellationToken token)
    {
        var caughtUpAt = _time.GetUtcNow();
        await _archive.WaitForReadIndexAsync(token);
        _source.Supersedes = await _archive.Misdated.FindSupersededAsync(_source.Revision, caughtUpAt, token);
        await _source.EnterAsync(token);
        try
        {
            await _source.AdvanceLogAsync(_advanceTimeout, token);

            // The chain is the newest full backup and its increments. The schedule limits how many those are.
            PreparedBackup? increment = null;
            if (!needsFull && _archive.Ledger.Chain is { Count: > 0 } chain && chain.Count <= _schedule.Increments)
            {
                var leaderlessRows = await _source.GatherLeaderlessRowsAsync(token);
                increment = _source.PrepareIncrement(chain[^1].Revision, leaderlessRows, out _, caughtUpAt);
            }

            // Make a full backup if one is due, or if the history does not allow an increment.
            using var backup = increment ?? await _source.PrepareFullAsync(token, caughtUpAt: caughtUpAt);

            // Let segments build on a full backup while it is still being written.
            _archive.Ledger.SetPendingFull(increment is null ? backup.Header : null);
            _source.UpdateReport(report => report with { Upload = backup });
            return await _archive.SaveAsync(backup, recipients, token);
        }
        catch (MissingReplicasException missing)
        {
            // The backup still counts as failed, so that its alert stays on and it is retried.
            var address = await _partial.SaveIfDueAsync(recipients, caughtUpAt, token);
            throw new IOException($"{missing.Message}. A partial backup is in {address}", missing);
        }
        finally
        {
            _archive.Ledger.SetPendingFull(null);
            _source.UpdateReport(report => report with { Upload = null });
            _source.Leave();
        }
    }

    private TimeSpan TimeUntilNext()
    {
        // The age is null without a backup, and negative if the clock was set back. In both cases one is due at once.
        var age = _time.GetUtcNow() - _archive.Ledger.Newest?.CreatedAt;
        return age >= TimeSpan.Zero && age < _schedule.Every ? _schedule.Every - age.Value : TimeSpan.Zero;
    }

    /// <summary>
    /// The time until the store is listed again. That happens before each backup, which must not build on files that
    /// are gone. An archive is also listed in between, or its status would report revisions whose files are lost.
    /// </summary>
    private TimeSpan TimeUntilListing()
    {
        if (!_schedule.IsArchive)
        {
            return TimeUntilNext();
        }

        var usualInterval = Shorter(_schedule.ArchiveEvery * SegmentsPerListing ?? _listingInterval, _listingInterval);
        var intervalForSize = _listingIntervalPerFile * _archive.ListedFiles;
        var interval = usualInterval > intervalForSize ? usualInterval : intervalForSize;
        var left = interval - _time.GetElapsedTime(_listedAt);
        return left < TimeSpan.Zero ? TimeSpan.Zero : Shorter(left, TimeUntilNext());
    }

    private static TimeSpan Shorter(TimeSpan first, TimeSpan second) => first < second ? first : second;

    private void ReportSuccess()
    {
        var newest = _archive.Ledger.Newest;
        var archived = _archive.Ledger.ArchivedRevision;
        _source.UpdateReport(report =>
            report with
            {
                Newest = newest,
                Next = newest?.CreatedAt + _schedule.Every,
                Error = null,
                Segments = report.Segments is { } segments ? segments with { ArchivedRevision = archived } : null,
            }
        );
    }

    /// <summary>Logs a failure, and shows it in the status.</summary>
    /// <returns>How long to wait until the next attempt.</returns>
    private TimeSpan ReportFailure(string reason)
    {
        // Segments may be waiting for this loop, so it retries at their pace. But each failed backup costs a
        // checkpoint and two audit lines, so those double the pause.
        var pause = (_schedule.ArchiveEvery ?? _maxRetryDelay) * (1 << Math.Clamp(_failedBackups - 1, 0, MaxDoublings));
        pause = new[] { pause, _schedule.Every, _maxRetryDelay }.Min();

        // Quick retries with the same reason would flood the log.
        if (pause == _maxRetryDelay || reason != _source.Report!.Error)
        {
            LogFailed(_log, _archive.Location, Duration.Format(pause), reason);
        }

        _source.UpdateReport(report => report with { Error = reason, Next = _time.GetUtcNow() + pause });
        return pause;
    }

    [LoggerMessage(1701, LogLevel.Information, "made {Kind}, {File}: up to revision {Revision}, {Bytes} bytes")]
    private static partial void LogMade(ILogger log, string kind, string file, long revision, long bytes);

    [LoggerMessage(1702, LogLevel.Error, "the backup into {Folder} FAILED, and will be retried in {Pause}: {Reason}")]
    private static partial void LogFailed(ILogger log, string folder, string pause, string reason);

    [LoggerMessage(1713, LogLevel.Warning, "the node stops without waiting longer for its backups in {Location}")]
    private static partial void LogAbandoned(ILogger log, string location);

    [LoggerMessage(1706, LogLevel.Information, "removed {Count} old backups from {Location}")]
    private static partial void LogRemoved(ILogger log, int count, string location);

    [LoggerMessage(
        1707,
        LogLevel.Warning,
        "the archive in {Location} has a gap after revision {Revision}, because that history was compacted before it "
            + "was archived: the node is making a full backup now"
    )]
    private static partial void LogGap(ILogger log, string location, long revision);
}
