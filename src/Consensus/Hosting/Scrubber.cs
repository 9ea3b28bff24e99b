using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Log.Disk;
using RaftCluster.Node.Consensus.Reads;
using RaftCluster.Node.Consensus.Snapshots;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Hosting;

/// <summary>
/// Reads all of a node's files in the background, so that corruption is found while the other nodes have none. Intact
/// rows replace a corrupt log. Otherwise the node exits, to be rebuilt, but only while the others can do without it.
/// </summary>
internal sealed partial class Scrubber(
    NodeStorage storage,
    RaftCore core,
    ConsensusOptions options,
    Action<int, string> stop,
    TimeProvider time,
    ILogger logger
) : IAsyncDisposable
{
    // With the pause, a pass reads at most 8 MiB of rows a second.
    private const int StepBytes = 16 << 20;

    // The node changes its files under a check, so only the same failure so many times in a row counts.
    private const int Confirmations = 3;

    private static readonly TimeSpan _stepPause = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan _retryPause = TimeSpan.FromMilliseconds(200);

    // The first pass comes early, or a node that restarts often would never make one.
    private static readonly TimeSpan _soon = TimeSpan.FromMinutes(10);

    private readonly BackgroundLoops _loops = new();
    private volatile TaskCompletionSource _suspected = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Returns the store of leaderless tables; null until there is one.</summary>
    public Func<ILoggedStore?>? OtherStore { get; set; }

    public void Start() => _loops.Start("scrub", OnFailure.Restart, _ => RunAsync());

    /// <summary>Alerts, and starts a pass even if scrubbing is off. That pass decides what follows.</summary>
    public void Suspect(StorageException corruption)
    {
        options.Measures.Damage = corruption.Message;
        _suspected.TrySetResult();
    }

    /// <summary>
    /// Keeps the only voter running after a read has found corruption. Nobody could rebuild it, and it might not start
    /// again, so this is the last chance to export its other rows. It rejects writes until a pass finds them safe.
    /// </summary>
    public bool TryContain(StorageException failed)
    {
        var failure = new Failure(StorageFaults.ExitCodeOf(failed.Fault), failed.Message, IsInRows: true);
        if (
            failed.Fault != StorageFault.Corrupt
            || !core.Peers.LocalVotes
            || WhyWritesAreUnsafe(failure) is not { } why
        )
        {
            return false;
        }

        if ((options.Measures.CorruptOnlyRows ?? options.Measures.CorruptOnlyReplica) is null)
        {
            options.Measures.CorruptOnlyRows = options.Measures.CorruptOnlyReplica = why;
            Log.FoundByRead(logger, failed.Message);
            Suspect(failed);
        }

        return true;
    }

    public ValueTask DisposeAsync() => _loops.DisposeAsync();

    private async Task RunAsync()
    {
        var interval = options.ScrubInterval;
        var soon = interval < _soon ? interval : _soon;
        for (var pause = interval is null ? null : soon; ; pause = options.Measures.Damage is null ? interval : soon)
        {
            // Nodes that have started together must not find their damage, and leave, together.
            var wait = (pause * (1 - (Random.Shared.NextDouble() / 2))) ?? Timeout.InfiniteTimeSpan;
            await _suspected
                .Task.WaitAsync(wait, time, _loops.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _loops.Token.ThrowIfCancellationRequested();
            _suspected = new(TaskCreationOptions.RunContinuationsAsynchronously);
            await RunPassAsync();
        }
    }

    private async Task RunPassAsync()
    {
        var own = await CheckAsync(storage);

        // Corrupt leaderless rows never stop the node: no other node may have some of the intact ones.
        var leaderless = OtherStore?.Invoke() is { } other ? await CheckAsync(other) : null;
        var damage = own ?? leaderless;
        options.Measures.CorruptOnlyRows = WhyWritesAreUnsafe(own);
        options.Measures.CorruptOnlyReplica = WhyWritesAreUnsafe(leaderless);
        options.Measures.Damage = damage?.Message;
        if (options.Measures.CorruptOnlyRows is null)
        {
            options.Measures.IsExpiryBlocked = false;
        }

        if (damage is null)
        {
            options.Measures.ScrubbedAt = time.GetUtcNow().ToUnixTimeMilliseconds();
            return;
        }

        Log.Found(logger, damage.Message);
        if (own is { Code: ExitCode.Corrupt, IsBeingRepaired: false } && await IsDispensableAsync())
        {
            await core.LeadershipChanges.ResignBeforeExitAsync();
            stop(own.Code, own.IsInRows ? storage.RecordDamage(own.Message) : NodeStorage.Healed(own.Message));
        }
    }

    private string? WhyWritesAreUnsafe(Failure? failure) =>
        failure is { Code: ExitCode.Corrupt, IsInRows: true } && core.Peers.VoterNames.Length == 1
            ? "the only voter's rows are corrupt, so a restart could lose this write; nothing was done. "
                + "Export the rows before you stop the node: see docs/operate/damage.md"
            : null;

    /// <summary>Whether there is a leader, and a majority of the voters responds without this node.</summary>
    private async Task<bool> IsDispensableAsync()
    {
        var token = _loops.Token;
        var responses = await Task.WhenAll(core.Peers.Others.Select(one => VoterReach.RespondsAsync(one.Link!, token)));

        // Only the leader knows which nodes are being rebuilt.
        var confirmed = core.Raft.Leader?.Link is { } leader
            ? await FollowerReadIndex.GetAsync(leader, token)
            : await core.ReadIndexAsync(token);
        return confirmed is { VotersCatchingUp: var unfit }
            && responses.Count(yes => yes) - unfit > core.Peers.VoterNames.Length / 2;
    }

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

            await Task.Delay(_stepPause, time, _loops.Token);
        }
    }

    private async Task<Failure?> CheckAsync(ILoggedStore store)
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
            _loops.Token.ThrowIfCancellationRequested();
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
                await OwnThread.RunAsync(check, _loops.Token);
                return null;
            }
            catch (LogDamageException now)
                when (last is LogDamageException before
                    && (string.CompareOrdinal(now.Path, before.Path), now.Offset).CompareTo((0, before.Offset)) > 0
                )
            {
                // Damage does not move on. The check has caught up with the log's writer, and all before is sound.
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

            await Task.Delay(_retryPause, time, _loops.Token);
        }

        var code = last is StorageException store ? StorageFaults.ExitCodeOf(store.Fault) : LogFaults.CodeOf(last!);
        return new Failure(code, last!.Message);
    }

    private sealed record Failure(int Code, string Message, bool IsInRows = false, bool IsBeingRepaired = false);

    private static partial class Log
    {
        [LoggerMessage(1246, LogLevel.Error, "the background integrity check (scrub) found corruption: {Damage}")]
        public static partial void Found(ILogger logger, string damage);

        [LoggerMessage(1250, LogLevel.Error, "a read found corruption, so the only voter rejects writes: {Damage}")]
        public static partial void FoundByRead(ILogger logger, string damage);
    }
}
