using RaftCluster.Node.Core.Backups.Age;
using RaftCluster.Node.Platform.Faults;

namespace RaftCluster.Node.Core.Backups.Archive;

/// <summary>
/// The background task that saves new revisions as segments. It runs beside <see cref="BackupScheduler"/>, so a long
/// full backup does not delay it.
/// </summary>
/// <param name="source">Prepares the segments, and has the status.</param>
/// <param name="archive">Stores them.</param>
/// <param name="schedule">The interval and the encryption.</param>
/// <param name="wakeScheduler">Has the scheduler check whether a full backup is needed.</param>
/// <param name="time">The clock.</param>
/// <param name="log">The log.</param>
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

    /// <summary>Makes segments until it is cancelled.</summary>
    public async Task RunAsync(CancellationToken token)
    {
        using var timer = new PeriodicTimer(schedule.ArchiveEvery!.Value, time);
        while (await timer.WaitForNextTickAsync(token).ConfigureAwait(false))
        {
            if (archive.IsWritable && archive.CanWriteMarker)
            {
                wakeScheduler();
            }

            if (archive.IsWritable)
            {
                await StepAsync(token).ConfigureAwait(false);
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
                await SaveChangesAsync(caughtUpAt, limit.Token).ConfigureAwait(false);
            }
        }
        catch (Exception failed) when (failed is OperationCanceledException || archive.CanRetry(failed))
        {
            LogLastFailed(log, archive.Location, OneLine.Of(failed));
        }
    }

    private async Task StepAsync(CancellationToken token)
    {
        var before = source.Report!.Segments!;
        var startedAt = time.GetTimestamp();
        long? needed = null;
        string? error = null;
        try
        {
            needed = await SaveSegmentAsync(token).ConfigureAwait(false);
        }
        catch (Exception failed) when (archive.CanRetry(failed))
        {
            error = OneLine.Of(failed);
        }

        var archived = archive.Ledger.ArchivedRevision;
        var after = before with
        {
            ArchivedRevision = archived,
            CaughtUpAt = archived >= needed ? startedAt : before.CaughtUpAt,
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

    /// <returns>The revision that the archive needs to have every write acknowledged before this call.</returns>
    private async Task<long> SaveSegmentAsync(CancellationToken token)
    {
        // This is before the read index, so the segment has every write that was acknowledged by then.
        var caughtUpAt = time.GetUtcNow();
        await archive.WaitForReadIndexAsync(token).ConfigureAwait(false);
        return await SaveChangesAsync(caughtUpAt, token).ConfigureAwait(false);
    }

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

        // Some entries make no revision, such as those that settle a subscription's events.
        var hasChanges = since < revision || !archive.Ledger.HasEntry(source.Index);
        using var segment = hasChanges ? source.PrepareSegment(since, caughtUpAt) : null;
        // The keys are read after the view is taken. So no revision after a full backup with new keys has old ones.
        var recipients = ReadRecipients();
        if (segment is not null)
        {
            await archive.SaveAsync(segment, recipients, token).ConfigureAwait(false);
        }

        return revision;
    }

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

    [LoggerMessage(1710, LogLevel.Warning, "the last writes before the stop were not saved in {Location}: {Reason}")]
    private static partial void LogLastFailed(ILogger log, string location, string reason);

    [LoggerMessage(1705, LogLevel.Information, "archiving into {Location} works again")]
    private static partial void LogRecovered(ILogger log, string location);
}
