using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Core.Backups;

/// <summary>
/// The background task that writes this node's scheduled backups into a folder, and removes old ones.
/// </summary>
internal sealed partial class BackupScheduler : IAsyncDisposable
{
    /// <summary>The maximum delay before a failed backup is retried.</summary>
    private static readonly TimeSpan _maxRetryDelay = TimeSpan.FromMinutes(1);

    /// <summary>
    /// How long a backup waits for this replica to catch up. A new replica may first need a snapshot.
    /// </summary>
    private static readonly TimeSpan _readIndexTimeout = TimeSpan.FromSeconds(30);

    private readonly BackupSource _source;
    private readonly BackupSchedule _schedule;
    private readonly IConsensus _consensus;
    private readonly AuditLog? _audit;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Task _running;

    private BackupScheduler(
        BackupSource source,
        BackupSchedule schedule,
        IConsensus consensus,
        AuditLog? audit,
        TimeProvider time,
        ILogger log
    )
    {
        _source = source;
        _schedule = schedule;
        _consensus = consensus;
        _audit = audit;
        _time = time;
        _log = log;
        source.Report = new BackupReport(schedule.Folder, null, null, null);
        _running = BackgroundTasks.RunAsync(
            "scheduled backups",
            OnFailure.Restart,
            stop => Task.Run(() => RunAsync(stop), stop),
            _stopping.Token
        );
    }

    /// <summary>Starts the task. Each backup is recorded in the audit log, unless that is null.</summary>
    public static BackupScheduler Start(
        BackupSource source,
        BackupSchedule schedule,
        IConsensus consensus,
        AuditLog? audit,
        TimeProvider time,
        ILogger log
    ) => new(source, schedule, consensus, audit, time, log);

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await _running.ConfigureAwait(false);
        _stopping.Dispose();
    }

    private async Task RunAsync(CancellationToken token)
    {
        var pause = TimeSpan.Zero;
        while (true)
        {
            await Task.Delay(pause, _time, token).ConfigureAwait(false);
            pause = await StepAsync(token).ConfigureAwait(false);
        }
    }

    /// <returns>How long to wait until the next step.</returns>
    private async Task<TimeSpan> StepAsync(CancellationToken token)
    {
        try
        {
            var folder = BackupFolder.Open(_schedule.Folder, _source.Owner);
            if (TimeUntilNext(folder.Newest) is { Ticks: > 0 } remaining)
            {
                UpdateReport(folder.Newest);
                return remaining;
            }

            var made = await MakeAuditedAsync(folder, token).ConfigureAwait(false);
            var gone = folder.RemoveOld(_schedule.Keep);
            LogMade(
                _log,
                made.Header.IsIncrement ? "an increment" : "a full backup",
                made.Path,
                made.Header.Revision,
                made.Bytes,
                gone
            );
            UpdateReport(made);
            return TimeUntilNext(made);
        }
        catch (StorageException failed) when (failed.Fault != StorageFault.DiskFull)
        {
            _consensus.Fail(failed);
            throw;
        }
        catch (Exception failed) when (failed is IOException or UnauthorizedAccessException or StorageException)
        {
            var pause = _schedule.Every < _maxRetryDelay ? _schedule.Every : _maxRetryDelay;
            LogFailed(_log, _schedule.Folder, Duration.Format(pause), OneLine.Of(failed));
            _source.Report = _source.Report! with { Error = OneLine.Of(failed), Next = _time.GetUtcNow() + pause };
            return pause;
        }
    }

    /// <summary>
    /// Makes a backup and records it in the audit log. If the record can't be written, no backup is made, and it is
    /// retried like any other failure.
    /// </summary>
    private async Task<BackupFolderFile> MakeAuditedAsync(BackupFolder folder, CancellationToken token)
    {
        if (_audit is null)
        {
            return await MakeAsync(folder, token).ConfigureAwait(false);
        }

        var entry = await _audit
            .BeginAsync(AuditAction.OfNode("backup.scheduled", json => json.WriteString("folder", _schedule.Folder)))
            .ConfigureAwait(false);
        BackupFolderFile made;
        try
        {
            made = await MakeAsync(folder, token).ConfigureAwait(false);
        }
        catch (Exception failed) when (failed is not OperationCanceledException)
        {
            await _audit
                .EndAsync(entry, AuditLog.NotApplied, json => json.WriteString("error", OneLine.Of(failed)))
                .ConfigureAwait(false);
            throw;
        }

        await _audit
            .EndAsync(
                entry,
                AuditLog.Applied,
                json =>
                {
                    json.WriteString("file", made.Path);
                    json.WriteNumber("revision", made.Header.Revision);
                }
            )
            .ConfigureAwait(false);
        return made;
    }

    private async Task<BackupFolderFile> MakeAsync(BackupFolder folder, CancellationToken token)
    {
        await WaitForReadIndexAsync(token).ConfigureAwait(false);
        await _source.EnterAsync(token).ConfigureAwait(false);
        try
        {
            PreparedBackup? increment = null;
            if (folder.Chain is { Count: > 0 } chain && chain.Count <= _schedule.Increments)
            {
                var since = chain[^1].Header.Revision;
                var leaderlessRows = await _source.CopiesAsync(token).ConfigureAwait(false);
                increment = _source.PrepareIncrement(since, leaderlessRows, out _);
            }

            // Make a full backup if one is due, or if the history does not allow an increment.
            using var backup = increment ?? await _source.PrepareFullAsync(token).ConfigureAwait(false);
            return await folder.SaveAsync(backup, token).ConfigureAwait(false);
        }
        finally
        {
            _source.Leave();
        }
    }

    /// <summary>Waits until this replica has every write acknowledged so far, as a backup must.</summary>
    /// <exception cref="IOException">That can't be confirmed.</exception>
    private async Task WaitForReadIndexAsync(CancellationToken token)
    {
        if (_consensus.Leadership.IsRebuilding)
        {
            throw new IOException("this node is being rebuilt from the others: it has no complete replica yet");
        }

        using var limit = new CancellationTokenSource(_readIndexTimeout, _time);
        using var expiry = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, token);
        try
        {
            var readIndex = await ReadBarrier.WaitAsync(_consensus, expiry.Token).ConfigureAwait(false);
            token.ThrowIfCancellationRequested();
            if (readIndex is null)
            {
                throw new IOException(
                    "no leader could be confirmed, so it is unknown whether this replica has all that was acknowledged"
                );
            }
        }
        catch (OperationCanceledException) when (!token.IsCancellationRequested)
        {
            throw new IOException("this replica lacks what the leader has, and did not catch up in time");
        }
    }

    /// <summary>The time until the next backup is due.</summary>
    private TimeSpan TimeUntilNext(BackupFolderFile? newest)
    {
        if (newest is null)
        {
            return TimeSpan.Zero;
        }

        // If the clock was set back, the backup is due at once.
        var age = _time.GetUtcNow() - newest.Header.CreatedAt;
        return age < TimeSpan.Zero || age >= _schedule.Every ? TimeSpan.Zero : _schedule.Every - age;
    }

    private void UpdateReport(BackupFolderFile? newest) =>
        _source.Report = new BackupReport(
            _schedule.Folder,
            newest,
            newest is null ? null : newest.Header.CreatedAt + _schedule.Every,
            Error: null
        );

    [LoggerMessage(
        1701,
        LogLevel.Information,
        "made {Kind}, {File}: up to revision {Revision}, {Bytes} bytes; {Gone} old ones were removed"
    )]
    private static partial void LogMade(ILogger log, string kind, string file, long revision, long bytes, int gone);

    [LoggerMessage(1702, LogLevel.Error, "the backup into {Folder} FAILED, and is tried again in {Pause}: {Reason}")]
    private static partial void LogFailed(ILogger log, string folder, string pause, string reason);
}

/// <summary>When backups are made, and how many are kept.</summary>
/// <param name="Folder">The target folder.</param>
/// <param name="Every">The interval between backups.</param>
/// <param name="Keep">How many full backups are retained, each with its increments.</param>
/// <param name="Increments">How many incremental backups follow each full one.</param>
internal sealed record BackupSchedule(string Folder, TimeSpan Every, int Keep, int Increments);

/// <summary>The status of a node's scheduled backups.</summary>
/// <param name="Folder">The target folder.</param>
/// <param name="Newest">The newest one; null for none yet.</param>
/// <param name="Next">When the next one is due; null when that is not known yet.</param>
/// <param name="Error">Why the last attempt failed; null if it succeeded.</param>
internal sealed record BackupReport(string Folder, BackupFolderFile? Newest, DateTimeOffset? Next, string? Error);
