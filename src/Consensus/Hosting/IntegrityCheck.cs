using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>Reads the log and the rows of a store that is in use, for <see cref="Scrubber"/>.</summary>
internal sealed class IntegrityCheck(TimeProvider time, CancellationToken stop)
{
    // With the pause, a pass reads at most 8 MiB of rows a second.
    private const int StepBytes = 16 << 20;

    // The node changes its files under a check, so only the same failure so many times in a row counts.
    private const int Confirmations = 3;

    private static readonly TimeSpan _stepPause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _retryPause = TimeSpan.FromMilliseconds(200);

    private async Task<Failure?> CheckRowsAsync(ILoggedStore store)
    {
        var scrub = new StoreScrub(StepBytes);
        var isComplete = false;
        while (true)
        {
            var failure = await ConfirmAsync(() => isComplete = scrub.Step(store.RowsPath));
            if (failure is not null || isComplete)
            {
                return failure ?? await ConfirmAsync(store.VerifyPersisted);
            }

            await Task.Delay(_stepPause, time, stop);
        }
    }

    /// <summary>Returns what is wrong with a store, or null. Corrupt rows count before a corrupt log.</summary>
    public async Task<Failure?> RunAsync(ILoggedStore store)
    {
        var inLog = await ConfirmAsync(() => ReadLog(store.Log));
        if (inLog is { Code: ExitCode.Corrupt })
        {
            // The rows in memory may be the only intact copy of those entries.
            _ = await ConfirmAsync(store.Flush);
        }

        if (await CheckRowsAsync(store) is { } inRows)
        {
            return inRows with { IsInRows = true };
        }

        // A start would not read the writes that follow the corruption, so they must go to new segments.
        return inLog is { Code: ExitCode.Corrupt } ? inLog with { IsBeingRepaired = store.Log.Abandon() } : inLog;
    }

    // A log is short, and its segments are soon reused, so it is read without a pause.
    private void ReadLog(SegmentedLog log)
    {
        var (folder, synced) = (log.Location.Source, log.SyncedEnd);
        var ends = new Dictionary<string, long>();
        foreach (var finding in LogInspector.Read(folder))
        {
            stop.ThrowIfCancellationRequested();
            switch (finding)
            {
                case LogFinding.Damaged(var file, var offset, var what):
                    throw new LogDamageException(Path.Combine(folder, file), offset, index: null, what);
                case LogFinding.SegmentBegins:
                    LibC.DropFromPageCache(Path.Combine(folder, finding.File));
                    ends[finding.File] = SegmentHeader.RecordsBegin;
                    break;
                case LogFinding.Written written:
                    ends[finding.File] = written.Offset + LogRecord.SizeOf(written.Entry.Payload.Length);
                    break;
                default:
                    break;
            }
        }

        // A segment whose end is zeroed looks like one that was never longer.
        if (synced is var (name, expected) && ends.TryGetValue(name, out var end) && end < expected)
        {
            throw new LogDamageException(
                Path.Combine(folder, name),
                end,
                index: null,
                "records that were synced to disk are missing"
            );
        }
    }

    /// <summary>Repeats a check until it passes, or has failed often enough in the same way.</summary>
    private async Task<Failure?> ConfirmAsync(Action check)
    {
        Exception? last = null;
        for (var repeats = 0; repeats < Confirmations; )
        {
            try
            {
                await OwnThread.RunAsync(check, stop);
                return null;
            }
            catch (LogDamageException now)
                when (last is LogDamageException before
                    && (string.CompareOrdinal(now.Path, before.Path), now.Offset).CompareTo((0, before.Offset)) > 0
                )
            {
                // Real corruption stays in place. This error has moved, so it is only the end of the growing log.
                return null;
            }
            catch (ObjectDisposedException)
            {
                // A node that stops closes the store of leaderless tables first.
                return null;
            }
            catch (Exception failed) when (failed is StorageException or IOException or LogDamageException)
            {
                (repeats, last) = (failed.Message == last?.Message ? repeats + 1 : 1, failed);
            }

            await Task.Delay(_retryPause, time, stop);
        }

        var code = last is StorageException store ? StorageFaults.ExitCodeOf(store.Fault) : LogFaults.CodeOf(last!);
        return new Failure(code, last!.Message);
    }

    /// <param name="Code">The exit code for it, which tells corruption from a failing disk.</param>
    /// <param name="IsBeingRepaired">Whether intact rows replace the corrupt log.</param>
    public sealed record Failure(int Code, string Message, bool IsInRows = false, bool IsBeingRepaired = false);
}
