using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Log;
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
        var failure = new IntegrityCheck.Failure(
            StorageFaults.ExitCodeOf(failed.Fault),
            failed.Message,
            IsInRows: true
        );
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
            // The pause is random, so that nodes which have started together don't find corruption and exit together.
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
        var check = new IntegrityCheck(time, _loops.Token);
        var ofNode = await check.RunAsync(storage);

        // Corrupt leaderless rows never stop the node: no other node may have some of the intact ones.
        var leaderless = OtherStore?.Invoke() is { } other ? await check.RunAsync(other) : null;
        var corruption = ofNode ?? leaderless;
        options.Measures.CorruptOnlyRows = WhyWritesAreUnsafe(ofNode);
        options.Measures.CorruptOnlyReplica = WhyWritesAreUnsafe(leaderless);
        options.Measures.Damage = corruption?.Message;
        if (options.Measures.CorruptOnlyRows is null)
        {
            options.Measures.IsExpiryBlocked = false;
        }

        if (corruption is null)
        {
            options.Measures.ScrubbedAt = time.GetUtcNow().ToUnixTimeMilliseconds();
            return;
        }

        Log.Found(logger, corruption.Message);
        if (ofNode is { Code: ExitCode.Corrupt, IsBeingRepaired: false } && await IsDispensableAsync())
        {
            await core.LeadershipChanges.ResignBeforeExitAsync();
            stop(
                ofNode.Code,
                ofNode.IsInRows ? storage.RecordDamage(ofNode.Message) : NodeStorage.Healed(ofNode.Message)
            );
        }
    }

    private string? WhyWritesAreUnsafe(IntegrityCheck.Failure? failure) =>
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
            : await core.ReadIndexAsync(asker: null, token);
        return confirmed is { VotersCatchingUp: var catchingUp }
            && responses.Count(yes => yes) - catchingUp > core.Peers.VoterNames.Length / 2;
    }

    private static partial class Log
    {
        [LoggerMessage(1246, LogLevel.Error, "the background integrity check (scrub) found corruption: {Damage}")]
        public static partial void Found(ILogger logger, string damage);

        [LoggerMessage(1250, LogLevel.Error, "a read found corruption, so the only voter rejects writes: {Damage}")]
        public static partial void FoundByRead(ILogger logger, string damage);
    }
}
