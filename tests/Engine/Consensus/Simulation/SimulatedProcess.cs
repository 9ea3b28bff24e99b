using Microsoft.Extensions.Logging;
using RaftCluster.Node;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Hosting;
using RaftCluster.Node.Consensus.Snapshots;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>One run of a real <see cref="ConsensusNode"/> with its clients. It reports to the history.</summary>
internal sealed class SimulatedProcess : IAsyncDisposable
{
    private const int Clients = 2;

    private readonly NodeCluster _cluster;
    private readonly CancellationTokenSource _ended = new();
    private readonly Lock _gate = new();
    private readonly List<Task> _work = [];
    private readonly ConsensusOptions _options;
    private readonly long _firstIndexAtStart;
    private volatile bool _isUp = true;
    private long _reported;
    private long _receivedBytes;

    public SimulatedProcess(NodeCluster cluster, int number, ConsensusOptions options, NodeStorage storage)
    {
        (_cluster, Number, Storage, _firstIndexAtStart) = (cluster, number, storage, storage.Log.FirstIndex);
        _options = options with
        {
            Measures = new(),
            SimulatedNetwork = (address, token) => cluster.ConnectAsync(this, address, token),
        };
        Node = ConsensusNode.Open(_options, storage, new HistoryLog(cluster.History, number), stop: OnExit);
        var (core, apply) = (Node.Core, Node.Core.Committed!);
        _reported = core.Progress.Committed;
        core.Committed = () =>
        {
            ReportCommits();
            apply();
        };
        core.Raft.LeaderChanged += (_, leader) =>
        {
            if (leader is { IsRemote: false })
            {
                var (term, log) = (core.Persistent.LeaderTerm, storage.Log);
                cluster.History.Elected(number, term);
                cluster.History.RequireComplete(
                    number,
                    term,
                    (index, itsTerm) => log.TermAt(index) == itsTerm || index < log.FirstIndex
                );
            }
        };
    }

    public int Number { get; }

    public Member Self => _options.Self;

    public ConsensusNode Node { get; }

    public NodeStorage Storage { get; }

    public bool IsUp => _isUp;

    public bool IsListening { get; private set; }

    public long Applied => Node.Core.Progress.Applied.Reached;

    public long ReceivedBytes => Interlocked.Read(ref _receivedBytes);

    /// <summary>Why it has ended by itself; null if it has not.</summary>
    public (int Code, string Why)? Exit
    {
        get => field ?? (Node.Removed.IsCompleted ? (ExitCode.Removed, Node.Removed.Result) : null);
        private set;
    }

    /// <summary>Kills it if this holds when bytes arrive. Polling would miss most moments of a catch-up.</summary>
    public Func<bool>? DiesWhen { get; set; }

    public async Task StartAsync(Random random)
    {
        await Node.StartAsync();
        IsListening = true;
        for (var client = 0; client < Clients; client++)
        {
            _ = RunAsync(new SimulatedClient(_cluster, this, new Random(random.Next())).RunAsync);
        }
    }

    /// <summary>Runs work that uses the node, unless that has ended. The token is cancelled when it ends.</summary>
    public Task RunAsync(Func<CancellationToken, Task> work)
    {
        lock (_gate)
        {
            var running = IsUp ? Task.Run(GuardAsync) : Task.CompletedTask;
            _work.RemoveAll(earlier => earlier.IsCompleted);
            _work.Add(running);
            return running;
        }

        async Task GuardAsync()
        {
            try
            {
                await work(_ended.Token);
            }
            catch (Exception failure)
            {
                _cluster.History.Require(!IsUp, $"{History.NameOf(Number)} throws {failure}");
            }
        }
    }

    /// <summary>Whether it takes bytes that arrive.</summary>
    public bool Accepts(int bytes)
    {
        Interlocked.Add(ref _receivedBytes, bytes);
        if (IsUp && DiesWhen?.Invoke() == true)
        {
            Kill();
        }

        return IsUp;
    }

    /// <summary>From now on nothing of it reaches the others.</summary>
    public void Kill()
    {
        lock (_gate)
        {
            _isUp = false;
        }

        _ = _ended.CancelAsync();
        _cluster.ResetConnections(this);
    }

    /// <summary>Kills it, and waits until it no longer writes to its storage.</summary>
    public async ValueTask DisposeAsync()
    {
        Kill();
        await Node.StopAsync();
        await Task.WhenAll(_work);
        _cluster.Coverage.Add(Exercised.DirectAppend, Node.Core.Raft.DirectAppends);
        _cluster.Coverage.Add(Exercised.InstalledSnapshot, _options.Measures.SnapshotsInstalled.Count);
        if (_options.Measures.SnapshotsInstalled.Count == 0 && Storage.Log.FirstIndex > _firstIndexAtStart)
        {
            _cluster.Coverage.Add(Exercised.CompactedLog);
        }

        await Node.DisposeAsync();
    }

    private void OnExit(int code, string why)
    {
        if (IsUp)
        {
            Exit = (code, why);
            Kill();
        }
    }

    private void ReportCommits()
    {
        var (core, log) = (Node.Core, Storage.Log);
        var last = core.Progress.Committed;
        for (var index = Interlocked.Exchange(ref _reported, last) + 1; index <= last; index++)
        {
            // A snapshot commits entries that the log lacks.
            if (log.TermAt(index) is { } term)
            {
                _cluster.History.Commit(index, term);
                _cluster.OnCommitted(Storage.Configurations.NewestUpTo(log, index));
            }
        }

        if (core.Persistent.LeaderTerm is var led && log.TermAt(last) == led && core.Raft.IsLeading)
        {
            _cluster.History.LeaderCommits(led, last);
        }
    }

    private sealed class HistoryLog(History history, int number) : ILoggerFactory, ILogger
    {
        public ILogger CreateLogger(string categoryName) => this;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Information;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        )
        {
            // The library's lines have ids from 74000, and say little.
            if (IsEnabled(logLevel) && eventId.Id < 74000)
            {
                history.Note($"{History.NameOf(number)}: {formatter(state, exception)}");
            }
        }

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose() { }
    }
}
