using RaftCluster.Node.Features.Backups.Age;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Features.Backups.Archive;

/// <summary>
/// The background task that saves new revisions as segments: small, frequent backup files, which limit how much a
/// restore loses. A segment builds on a full backup or on an earlier file. Full backups and listings are the job of the
/// <see cref="BackupScheduler"/>, which this task wakes when it needs one. The two run side by side, so that a long
/// full backup does not delay the segments.
/// </summary>
/// <param name="wakeScheduler">Makes the scheduler list the files, and make a full backup if one is needed.</param>
internal sealed partial class SegmentArchiver(
    BackupSource source,
    NodeArchive archive,
    BackupSchedule schedule,
    Action wakeScheduler,
    TimeProvider time,
    ILogger log
)
{
    /// <summary>How long a bucket that hangs may delay the node's stop.</summary>
    private static readonly TimeSpan _lastSegmentTimeout = TimeSpan.FromSeconds(5);

    public async Task RunAsync(CancellationToken token)
    {
        using var timer = new PeriodicTimer(schedule.ArchiveEvery!.Value, time);
        while (await timer.WaitForNextTickAsync(token))
        {
            // The archive is writable once it was listed, unless it is another cluster's. The marker, which reserves it
            // for this cluster, is written by the scheduler's next listing.
            if (archive.IsWritable && archive.CanWriteMarker)
            {
                wakeScheduler();
            }

            if (archive.IsWritable)
            {
                await SaveAndReportAsync(token);
            }
        }
    }

    /// <summary>
    /// Saves what this replica has applied since the last segment, after <see cref="RunAsync"/> has ended. A failure is
    /// only logged.
    /// </summary>
    public async Task SaveLastAsync()
    {
        using var limit = new CancellationTokenSource(_lastSegmentTimeout, time);
        try
        {
            if (archive.IsWritable)
            {
                // A stopping node can confirm no leader. It knows only that it has every write up to its last entry.
                var caughtUpAt = new[] { source.AppliedTime, time.GetUtcNow() }.Min();
                await SaveChangesAsync(caughtUpAt, limit.Token);
            }
        }
        catch (Exception failed) when (failed is OperationCanceledException || archive.CanRetry(failed))
        {
            LogLastFailed(log, archive.Location, OneLine.Of(failed));
        }
    }

    /// <summary>Saves one segment, and updates the status. It logs when failures start and when they end.</summary>
    private async Task SaveAndReportAsync(CancellationToken token)
    {
        var before = source.Report!.Segments!;
        var startedAt = time.GetTimestamp();
        long? neededRevision = null;
        string? error = null;
        try
        {
            neededRevision = await SaveSegmentAsync(token);
        }
        catch (Exception failed) when (archive.CanRetry(failed))
        {
            error = OneLine.Of(failed);
        }
        catch (Exception unexpected) when (!token.IsCancellationRequested)
        {
            // Show the error in the status. BackgroundTasks then logs the exception, and restarts this task.
            source.UpdateReport(report => report with { Segments = before with { Error = OneLine.Of(unexpected) } });
            throw;
        }

        // If the files now reach the needed revision, the archive has everything from before this attempt.
        var archived = archive.Ledger.ArchivedRevision;
        var after = before with
        {
            ArchivedRevision = archived,
            CaughtUpAt = archived >= neededRevision ? startedAt : before.CaughtUpAt,
            Error = error,
        };
        source.UpdateReport(report => report with { Segments = after });
        var hasFailedOrRecovered = (error is null) != (before.Error is null);
        if (!hasFailedOrRecovered)
        {
            return;
        }

        // The store may have lost files in an outage, which only a listing shows.
        wakeScheduler();
        if (error is null)
        {
            LogRecovered(log, archive.Location);
        }
        else
        {
            LogFailed(log, archive.Location, error);
        }
    }

    /// <summary>Waits until this replica has all acknowledged writes, and saves them.</summary>
    /// <returns>The revision that the archive needs to have every write acknowledged before this call.</returns>
    private async Task<long> SaveSegmentAsync(CancellationToken token)
    {
        // This is before the read index, so the segment has every write that was acknowledged by then.
        var caughtUpAt = time.GetUtcNow();
        await archive.WaitForReadIndexAsync(token);
        return await SaveChangesAsync(caughtUpAt, token);
    }

    /// <summary>Saves a segment, if this replica has applied anything that the archive lacks.</summary>
    /// <returns>The revision that this replica had at the call.</returns>
    private async Task<long> SaveChangesAsync(DateTimeOffset caughtUpAt, CancellationToken token)
    {
        var revision = source.Revision;
        if (archive.Ledger.NextSegmentBase(source.HasHistorySince) is not { } since)
        {
            // There is nothing to build on, so the scheduler must make a full backup first.
            wakeScheduler();
            return revision;
        }

        // Compare the log index too, because some entries make no revision, such as a subscription's progress.
        var hasChanges = since < revision || !archive.Ledger.HasEntry(source.Index);
        using var segment = hasChanges ? source.PrepareSegment(since, caughtUpAt) : null;

        // Read the keys only now that the segment's revisions are fixed. Otherwise a revision that is newer than a full
        // backup with new keys could still be encrypted to the old ones.
        var recipients = ReadRecipients();
        if (segment is not null)
        {
            await archive.SaveAsync(segment, recipients, token);
        }

        return revision;
    }

    /// <summary>
    /// Reads the public keys to encrypt to; null without encryption. New keys need a new full backup, so those wake the
    /// scheduler.
    /// </summary>
    private AgeRecipients? ReadRecipients()
    {
        var recipients = schedule.Encryption?.ReadRecipients();
        if (recipients is not null && !schedule.Encryption!.HasFullBackupFor(recipients))
        {
            wakeScheduler();
        }

        return recipients;
    }

    [LoggerMessage(1704, LogLevel.Error, "archiving into {Location} FAILED, and is retried until it works: {Reason}")]
    private static partial void LogFailed(ILogger log, string location, string reason);

    [LoggerMessage(1710, LogLevel.Warning, "the last writes before shutdown were not archived in {Location}: {Reason}")]
    private static partial void LogLastFailed(ILogger log, string location, string reason);

    [LoggerMessage(1705, LogLevel.Information, "archiving into {Location} works again")]
    private static partial void LogRecovered(ILogger log, string location);
}
