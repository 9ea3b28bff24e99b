using Microsoft.Extensions.Logging;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Members;
using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// One start of a node: the real <see cref="LeaderlessNode"/> and <see cref="ReplicaGate"/>. A crash drops its timers,
/// its frames and the writes that wait for its disk, so its tasks never run again.
/// </summary>
internal sealed class NodeProcess : IReplicaNodes, IPlacementLog, ILogger
{
    private const int SetBackWarning = 1921;

    private static readonly TimeSpan _requestTimeout = TimeSpan.FromSeconds(5);

    private readonly SimulatedCluster _cluster;
    private readonly World _world;
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _hasEndedByItself;

    public NodeProcess(SimulatedCluster cluster, SimulatedNode host)
    {
        _cluster = cluster;
        _world = cluster.World;
        Host = host;
        Time = new ProcessTime(_world, host.Skew);
        HistoryId = cluster.Log.HistoryId;
        LostUpTo = host.RecoversAt is null ? 0 : long.MaxValue;
        Gate = new ReplicaGate(ModelLog.Rules, Time);
        var options = new LeaderlessOptions(host.Name, host.Data)
        {
            Epoch = cluster.Log.Epoch,
            Log = this,
            CompareEvery = cluster.CompareEvery,
            IsDiskLow = () => host.DiskLowUntil > _world.Now,

            // Without room it rewrites no files, which would take time and change no row.
            FreeBytes = static () => 0,
            Stop = (code, _) => EndByItself(code),
            Environment = new ReplicaEnvironment
            {
                Random = _world.Random,
                Clock = Time,
                OpenLog = OpenLog,
                OpenStore = host.OpenStore,
                ScheduleWrites = write => Time.After(SyncTime(), write),
            },
        };
        Node = new LeaderlessNode(options, this, host.Store, Time, this);
    }

    public SimulatedNode Host { get; }

    public ProcessTime Time { get; }

    public LeaderlessNode Node { get; }

    public ReplicaGate Gate { get; }

    /// <summary>It takes itself for the leader until then. That may be after another one was elected.</summary>
    public TimeSpan LeadsUntil { get; set; }

    /// <summary>Its disk takes up to seconds for a sync until then.</summary>
    public TimeSpan StallsUntil { get; set; }

    public bool IsStopping { get; private set; }

    public ReplicaNodes Current => Host.Holders;

    public ulong HistoryId { get; }

    public long LostUpTo { get; set; }

    public IReplicaHandler? ReplicaHandler
    {
        set => Gate.Handler = value;
    }

    public bool IsLeader => LeadsUntil > _world.Now;

    private bool IsEnding => Time.HasEnded || IsStopping;

    public IReplicaLink? LinkTo(string id) =>
        Current.Nodes.Contains(id) || Current.Learners.Contains(id) ? _cluster.Network.Link(this, _cluster[id]) : null;

    public ValueTask<Proposal> ProposeAsync(ReadOnlyMemory<byte> transaction, CancellationToken cancellation) =>
        new(_cluster.Log.ProposeAsync(this, transaction.ToArray()));

    /// <returns>Null when the node closes the connection instead.</returns>
    public async Task<byte[]?> AnswerAsync(PeerChannel channel, byte[] body)
    {
        if (Gate.Handler is not IReplicaHandler handler)
        {
            return null;
        }

        var arrivedAt = _world.Now;
        byte[] frame;
        try
        {
            frame = await handler.RespondAsync(channel, body, CancellationToken.None);
        }
        catch (ObjectDisposedException) when (IsEnding)
        {
            return null;
        }
        catch (InvalidDataException) when (_hasEndedByItself || _cluster.HasFoldersOfFormerHistory)
        {
            // No frame is ever damaged. A node refuses a sound one only because of its own folder.
            return null;
        }

        if (_world.Now > arrivedAt && !IsEnding)
        {
            _cluster.Moves.CheckResponse(this, body, frame);
        }

        return frame;
    }

    /// <summary>Serves the request of a client or an operator.</summary>
    /// <returns>Null when no response comes, so that the outcome is unknown.</returns>
    public async Task<T?> ServeAsync<T>(Func<CancellationToken, Task<T>> request)
        where T : class?
    {
        var arrival = Task.Delay(TimeSpan.FromMilliseconds(1), Time);
        await Task.WhenAny(arrival, _ended.Task);
        if (IsEnding)
        {
            return null;
        }

        using var timeout = new CancellationTokenSource(_requestTimeout, Time);
        try
        {
            var serving = request(timeout.Token);
            await Task.WhenAny(serving, _ended.Task);
            return Time.HasEnded ? null : await serving;
        }
        catch (Exception ended)
            when (ended is OperationCanceledException || (ended is ObjectDisposedException && IsEnding))
        {
            return null;
        }
    }

    /// <summary>Ends it at once. It is gone with the next event, when none of its tasks is left to run.</summary>
    public void Kill()
    {
        if (!Time.HasEnded)
        {
            Time.HasEnded = true;
            _ended.SetResult();
            _world.After(TimeSpan.Zero, Close);
        }
    }

    /// <summary>Ends it as a signal does.</summary>
    public async Task StopAsync()
    {
        if (!IsStopping && Time.IsRunning)
        {
            IsStopping = true;
            await Node.DisposeAsync();
            Kill();
        }
    }

    IDisposable? ILogger.BeginScope<TState>(TState state) => null;

    bool ILogger.IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    )
    {
        // The path differs from run to run.
        var line = formatter(state, exception).Replace(Host.Data, "DATA", StringComparison.Ordinal);
        _world.Note($"{Host} logs: {line}");
        _world.Require(logLevel < LogLevel.Error, $"{Host} logs an error");
        _world.Require(eventId.Id != SetBackWarning || Host.WasSetBack, $"{Host} takes its own folder for an old one");
    }

    private ReplicaLog OpenLog(string folder)
    {
        var log = Host.OpenLog(folder);
        log.OnStore = entry => _cluster.Stamps.CheckEntry(this, entry);
        return log;
    }

    private void Close()
    {
        Host.Store.DefinitionsChanged = null;
        Host.Process = null;
        if (_hasEndedByItself || IsStopping)
        {
            Host.CloseFiles();
        }
    }

    private TimeSpan SyncTime() => StallsUntil > _world.Now ? _world.Between(20, 3000) : _world.Between(0.1, 5);

    private void EndByItself(int code)
    {
        _world.Note($"{Host} ends with exit code {code}");
        _world.Require(Host.WasSetBack, $"{Host} ends, although its folder was never set back");
        _hasEndedByItself = true;
        Kill();
    }
}
