using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Hosting;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Raft;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>One process with the real core, the library included, and a client that writes and reads on it.</summary>
internal sealed class CoreNode : ISimulatedNode, IAsyncDisposable
{
    private readonly History _history;
    private readonly Lock _applying = new();
    private readonly CancellationTokenSource _ended = new();
    private readonly Gate _awake = new();
    private readonly Gate _syncs = new();
    private Task _client = Task.CompletedTask;
    private volatile bool _isApplyHeld;

    public CoreNode(CoreCluster cluster, int number, ConsensusOptions options, SimulatedStorage storage, int seed)
    {
        (_history, Number, Storage, Options) = (cluster.History, number, storage, options);
        Core = new RaftCore(
            options,
            storage,
            to => new CoreLink(cluster, this, cluster.MachineAt(to.Peer), to.Id),
            TimeProvider.System,
            new Random(seed).NextDouble,
            OnExit,
            NullLoggerFactory.Instance
        )
        {
            Committed = OnCommitted,
        };
        var namesItself = false;
        Core.Raft.LeaderChanged += (_, leader) =>
        {
            // A leader without a majority steps down in its own term, and only later stops naming itself.
            var hasSteppedDown = Core.Raft.ConsensusToken.IsCancellationRequested || Core.Raft.HasAbandoned;
            if (namesItself && leader is null && hasSteppedDown && IsUp && Core.Persistent.LeaderTerm == Term)
            {
                _history.HasLostQuorum = true;
            }

            namesItself = leader is { IsRemote: false };
            if (namesItself && IsUp)
            {
                _history.Elected(number, Core.Persistent.LeaderTerm);
            }
        };
        storage.Disk.BeforeSync = _ => Task.WaitAll(_syncs.Passed, Task.Delay(SyncTime));
    }

    public int Number { get; }

    public string Name => Options.Self.Id;

    public ConsensusOptions Options { get; }

    /// <summary>Whether it has exited because its original is running.</summary>
    public bool IsRejectedClone { get; private set; }

    public RaftCore Core { get; }

    public SimulatedStorage Storage { get; }

    public bool IsUp { get; private set; }

    public bool Leads => IsUp && Core.Raft.IsLeading;

    /// <summary>What its disk had when it was killed; null before.</summary>
    public (bool IsWhole, bool HasEntries)? Left { get; set; }

    public bool IsWhole => Left?.IsWhole ?? Storage.IsWhole;

    public bool HasEntries => Left?.HasEntries ?? Storage.Log.SyncedIndex > 0;

    public long Term => Core.Raft.Term;

    public long Applied => Core.Progress.Applied.Reached;

    public bool IsFrozen
    {
        get => _awake.IsShut;
        set => _awake.IsShut = value;
    }

    public bool IsHung
    {
        get => _syncs.IsShut;
        set => _syncs.IsShut = value;
    }

    /// <summary>How long each sync of its disk takes.</summary>
    public TimeSpan SyncTime { get; set; }

    /// <summary>How often a leader has told it to take over.</summary>
    public int Orders { get; private set; }

    /// <summary>Whether its rows are too slow to apply anything.</summary>
    public bool IsApplyHeld
    {
        set
        {
            _isApplyHeld = value;
            Apply();
        }
    }

    /// <summary>Completes when it is not frozen.</summary>
    public Task Awake => _awake.Passed;

    /// <summary>Cancelled when it is killed.</summary>
    public CancellationToken Ended => _ended.Token;

    public async Task StartAsync()
    {
        await Core.StartAsync(() => IsUp = true, CancellationToken.None);
        Core.DiskWatch.Start();
        _client = Task.WhenAll(
            RepeatAsync(WriteAsync),
            RepeatAsync(WriteAsync),
            RepeatAsync(ReadAsync),
            RepeatAsync(ReadAsync)
        );
    }

    public async ValueTask<string?> TakeOverAsync(long term)
    {
        Orders++;
        var rejection = await Core.Elector.TakeOverAsync(term, Ended);
        _history.Note($"{Name} is told to take over, and {rejection ?? "campaigns"}");
        return rejection;
    }

    /// <summary>From now on nothing of it reaches the others or the history.</summary>
    public void Kill()
    {
        IsUp = false;
        _ended.Cancel();
    }

    public async ValueTask DisposeAsync()
    {
        Kill();
        (IsFrozen, IsHung, IsApplyHeld) = (false, false, false);
        await _client;
        await Core.StopAsync(() => { }, CancellationToken.None);
        await Core.DisposeAsync();
        await Storage.DisposeAsync();
    }

    private void OnExit(int code, string why)
    {
        IsRejectedClone |= code == RaftCluster.Node.ExitCode.JoinRejected && Name != History.NameOf(Number);
        _history.Require(!IsUp || IsRejectedClone, why);
    }

    private async Task RepeatAsync(Func<CancellationToken, Task> request)
    {
        while (IsUp)
        {
            using var limit = CancellationTokenSource.CreateLinkedTokenSource(Ended);
            limit.CancelAfter(CoreCluster.Timeout * 20);
            await request(limit.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.Delay(CoreCluster.Timeout / 3, Ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private async Task WriteAsync(CancellationToken token)
    {
        if (Leads)
        {
            // Heartbeats must pass some of the entries.
            var value = Storage.Log.LastIndex % 8 == 7 ? new string('v', AppendWindow.SmallBytes) : Name;
            await Core.Proposer.ProposeAsync(TestCluster.Put("k", value), Durability.Quorum, token, deferred: false);
        }
    }

    private async Task ReadAsync(CancellationToken token)
    {
        var before = _history.BeginRead();
        if (await Core.ReadIndex.ConfirmLeadershipAsync(token) is { } proven && IsUp)
        {
            _history.Read(Number, before, proven.Index);
        }
    }

    private void OnCommitted()
    {
        var index = Core.Progress.Committed;
        if (IsUp && Storage.Log.TermAt(index) is { } term && term == Core.Persistent.LeaderTerm && Leads)
        {
            _history.LeaderCommits(term, index);
        }

        Apply();
    }

    private void Apply()
    {
        lock (_applying)
        {
            for (var index = Applied + 1; index <= Core.Progress.Committed && !_isApplyHeld; index++)
            {
                var entry = Storage.Log.Read(index, index, int.MaxValue)[0];
                if (IsUp)
                {
                    _history.Commit(index, entry.Term);
                }

                Core.Progress.Applied.Advance(index);
                if (entry.Kind == LogEntryKind.Command)
                {
                    var count = EntryCodec.ReadHeader(entry.Payload.Span).Count;
                    Outcome[] outcomes = [.. Enumerable.Repeat(new Outcome.Written(index, 1), count)];
                    Core.Proposer.OnEntryApplied(entry, outcomes, TimeProvider.System.GetTimestamp());
                }
            }
        }
    }

    private sealed class Gate
    {
        private volatile TaskCompletionSource? _shut;

        public Task Passed => _shut?.Task ?? Task.CompletedTask;

        public bool IsShut
        {
            get => _shut is not null;
            set
            {
                if (value)
                {
                    _shut ??= new(TaskCreationOptions.RunContinuationsAsynchronously);
                }
                else
                {
                    Interlocked.Exchange(ref _shut, null)?.SetResult();
                }
            }
        }
    }
}
