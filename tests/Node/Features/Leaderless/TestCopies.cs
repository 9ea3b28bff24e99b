using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Space;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>The copies of some nodes, on real disks, told of each other by calls that a test can cut.</summary>
internal sealed class TestCopies : IAsyncDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly List<TestHolder> _nodes = [];
    private readonly IDisposable _runningClock = TestClock.Current.Run();

    private TestCopies() { }

    public TestHolder this[int node] => _nodes[node - 1];

    public IReadOnlyList<TestHolder> Nodes => _nodes;

    /// <summary>Starts nodes, called n1, n2 and so on.</summary>
    /// <param name="count">How many.</param>
    /// <param name="definition">The definition of their table <c>carts</c>.</param>
    public static TestCopies Start(
        int count,
        string definition = """{"key":"given","leaderless":{},"conflicts":"newest"}"""
    )
    {
        var copies = new TestCopies();
        for (var at = 1; at <= count; at++)
        {
            copies._nodes.Add(new TestHolder(copies._folder.Sub($"n{at}"), $"n{at}", copies._nodes, count));
        }

        copies.Define(definition);
        return copies;
    }

    /// <summary>Defines the table, as if all nodes had applied that.</summary>
    public void Define(string definition) => _nodes.ForEach(node => node.Define(definition));

    /// <summary>
    /// Commits a configuration with some voters, in the logs of some nodes or else of all. The other nodes are
    /// learners.
    /// </summary>
    public void SetVoters(int[] voters, params int[] told)
    {
        var index = _nodes.Max(node => node.Current.Configuration) + 1;
        foreach (var node in Enumerable.Range(1, _nodes.Count).Where(node => told.Length == 0 || told.Contains(node)))
        {
            this[node].Current = new ReplicaNodes(
                index,
                [.. voters.Select(voter => $"n{voter}")],
                Array.IndexOf(voters, node)
            )
            {
                Learners = [.. Enumerable.Range(1, _nodes.Count).Except(voters).Select(learner => $"n{learner}")],
            };
        }
    }

    /// <summary>Commits a configuration of some voters, and no other members.</summary>
    public void SetMembers(params int[] voters)
    {
        SetVoters(voters);
        _nodes.ForEach(node => node.Current = node.Current with { Learners = [] });
    }

    /// <summary>Has each running node sweep its tombstones some times.</summary>
    public async Task SweepAsync(int times)
    {
        var running = _nodes.FindAll(node => node.IsRunning);
        foreach (var node in Enumerable.Repeat(running, times).SelectMany(nodes => nodes))
        {
            await node.Node.Sweep.RunAsync(TestContext.Current.CancellationToken);
        }
    }

    /// <summary>Sweeps until no voter has a tombstone.</summary>
    public Task ForgetAsync() =>
        this[1]
            .SweepUntilAsync(
                () => SweepAsync(1),
                async () => (await this[1].StatesAsync()).All(state => state!.Deleted == 0)
            );

    /// <summary>Drops the table.</summary>
    public void Drop() => _nodes.ForEach(node => node.Drop());

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            await node.DisposeAsync();
        }

        _runningClock.Dispose();
        _folder.Dispose();
    }
}

/// <summary>One node's copy and what it needs of agreement.</summary>
internal sealed class TestHolder : IAsyncDisposable
{
    private readonly string _data;
    private readonly string _name;
    private readonly IReadOnlyList<TestHolder> _all;
    private readonly IPlacementLog? _log;
    private readonly Lock _applying = new();
    private volatile Run? _run;
    private LeaderlessNode? _node;

    public TestHolder(string data, string name, IReadOnlyList<TestHolder> all, int count, IPlacementLog? log = null)
    {
        _log = log;
        (_data, _name, _all) = (data, name, all);
        Directory.CreateDirectory(data);
        Store = RowStore.Open(
            Path.Combine(data, "rows"),
            new RowStoreOptions { BlockCacheBytes = 8 << 20, WriteBufferBytes = 1 << 20 }
        );
        string[] nodes = [.. Enumerable.Range(1, count).Select(at => $"n{at}")];
        Current = new ReplicaNodes(0, [.. nodes], Array.IndexOf(nodes, name));
        Begin();
    }

    public RowStore Store { get; }

    public ReplicaNodes Current { get; set; }

    public ShiftedTime Time { get; } = new();

    public LogLines Logged { get; } = new();

    public bool IsDiskLow { get; set; }

    public bool HasRoomForRepairs { get; set; } = true;

    /// <summary>Why it wanted to end its process; null when it did not.</summary>
    public string? Stopped { get; set; }

    public string Data => _data;

    public int Epoch { get; set; } = 1;

    public ulong HistoryId { get; set; }

    public long FreeBytes { get; set; } = long.MaxValue;

    public DiskBudget Budget { get; } = new();

    public int RecordBytes { get; set; } = 512 << 20;

    /// <summary>Sees each frame for it first, and may delay or lose it.</summary>
    public Func<PeerChannel, byte[], Task>? Arriving { get; set; }

    /// <summary>The round trip that the others' links to it report.</summary>
    public TimeSpan RoundTrip { get; set; }

    /// <summary>Whether a leader confirms that it has applied all that is committed.</summary>
    public bool IsCaughtUp { get; set; }

    public long LostUpTo { get; set; }

    /// <summary>Whether the others can't reach it, nor it them.</summary>
    public bool IsAway { get; set; }

    /// <summary>Whether its comparisons, hand-offs and strays reach the others.</summary>
    public bool SendsRepairs { get; set; } = true;

    public bool IsRunning => _node is not null;

    public LeaderlessNode Node => _node!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Applies the next entry. A placement's leader proposes in the background, beside the test.</summary>
    public Outcome Apply(byte[] transaction)
    {
        lock (_applying)
        {
            return Store.DoEncoded(transaction);
        }
    }

    public void Define(string definition) =>
        Apply(
            new Operation.Put(
                SystemTables.Tables,
                "carts"u8.ToArray(),
                Encoding.UTF8.GetBytes(definition),
                SystemTables.ContentType
            )
        );

    public void Drop() => Apply(new Operation.Delete(SystemTables.Tables, "carts"u8.ToArray()));

    public void Begin() =>
        _node = new LeaderlessNode(
            new LeaderlessOptions(_name, _data)
            {
                IsDiskLow = () => IsDiskLow,
                FreeBytes = () => FreeBytes,
                Budget = Budget,
                RecordMemory = new MemoryBudget("records", RecordBytes),
                Log = _log ?? new FollowerLog(),
                CatchUp = _ => Task.FromResult(IsCaughtUp),
                HasSpaceForRepairs = () => HasRoomForRepairs,
                Stop = (_, why) => Stopped = why,
                Epoch = Epoch,
                ClusterId = (ulong)Epoch,
            },
            _run = new Run(this),
            Store,
            Time,
            Logged
        );

    public async Task StopAsync()
    {
        if (_node is { } node)
        {
            _node = null;
            await node.DisposeAsync();
            _run!.End();
        }
    }

    /// <summary>Stops it, and removes its copy, or a folder of it.</summary>
    public async Task LoseDiskAsync(string part = "")
    {
        await StopAsync();
        Directory.Delete(Path.Combine(_data, "leaderless", part), recursive: true);
    }

    /// <summary>Restarts it, and saves its copy in between.</summary>
    /// <returns>Restarts it on what was saved.</returns>
    public async Task<Func<Task>> SaveFolderAsync()
    {
        var (folder, saved) = (Path.Combine(_data, "leaderless"), Path.Combine(_data, "saved"));
        await StopAsync();
        FolderCopy.Make(folder, saved);
        Begin();
        return async () =>
        {
            await LoseDiskAsync();
            Directory.Move(saved, folder);
            Begin();
        };
    }

    /// <summary>The keys of the rows that it has set aside.</summary>
    public string[] LostKeys =>
        [
            .. Node
                .LostFiles.SelectMany(file => File.ReadAllLines(Path.Combine(_data, file)))
                .Select(line => System.Text.Json.JsonElement.Parse(line).GetProperty("key").GetString()!),
        ];

    /// <summary>How long the files of its copy's store are.</summary>
    public long StoreBytes =>
        new DirectoryInfo(Path.Combine(_data, "leaderless", "rows"))
            .GetFiles("*.sst")
            .Sum(file => file.Exists ? file.Length : 0);

    /// <summary>Gathers the rows of all copies into a file, as a restore does, and returns its path.</summary>
    public async Task<string> BackUpAsync()
    {
        var rows = await Node.StartBackupAsync(isLocal: false, Cancellation);
        var path = Path.Combine(_data, "backup");
        await using var file = File.Create(path);
        await foreach (var page in rows!.ReadAsync(Cancellation))
        {
            await file.WriteAsync(page, Cancellation);
        }

        return path;
    }

    /// <summary>Starts it anew in a folder that was made of a backup with some rows.</summary>
    public async Task RestoreAsync(string copies)
    {
        await LoseDiskAsync();
        File.Delete(Path.Combine(_data, "leaderless.made"));
        File.Move(copies, Path.Combine(_data, ReplicasFile.Restored));
        Begin();
    }

    public async Task<RowOutcome> PutAsync(
        string key,
        string value,
        RowOptions terms = default,
        long ttlMs = 0,
        string? context = null
    ) =>
        await WriteAsync(
            key,
            new RequestedWrite
            {
                Value = Encoding.UTF8.GetBytes(value),
                TtlMs = ttlMs,
                Context = context,
            },
            terms
        );

    public async Task<RowOutcome> DeleteAsync(string key, RowOptions terms = default, string? context = null) =>
        await WriteAsync(key, new RequestedWrite { Context = context }, terms);

    public async Task<RowOutcome> WriteAsync(string key, RequestedWrite write, RowOptions terms = default) =>
        await Node.Rows.WriteAsync(Table, Encoding.UTF8.GetBytes(key), write, terms, Cancellation);

    public async Task<RowOutcome> MoveExpiryAsync(string key, long ttlMs, RowOptions terms = default) =>
        await Node.Rows.MoveExpiryAsync(Table, Encoding.UTF8.GetBytes(key), ttlMs, terms, null, Cancellation);

    public async Task<RowOutcome> GetAsync(string key, RowOptions terms = default) =>
        await Node.Rows.ReadAsync(Table, Encoding.UTF8.GetBytes(key), terms, Cancellation);

    /// <summary>What it shows of a row; null for nothing.</summary>
    public async Task<string?> ValueAsync(string key, RowOptions terms = default) =>
        await GetAsync(key, terms) switch
        {
            RowOutcome.Found found => Encoding.UTF8.GetString(found.Row.Value.Span),
            RowOutcome.Absent => null,
            var other => other.ToString(),
        };

    /// <summary>Waits until its own copy shows a value.</summary>
    public Task HasAsync(string key, string? value) =>
        Eventually.HoldsAsync(
            $"{_name} shows {value ?? "nothing"} for {key}",
            async () => await ValueAsync(key, new RowOptions(R: 1)) == value
        );

    /// <summary>The record that its own copy has of a row; empty for none.</summary>
    public ReadOnlyMemory<byte> RecordOf(string key) =>
        Node.Local.Open().Find(Partitions.StorageKeyOf(Table, Encoding.UTF8.GetBytes(key)));

    public async Task<ReplicaStatistics?[]> StatesAsync() =>
        [.. (await Node.Admin.GetStatisticsAsync(Table, Cancellation)).Select(copy => copy.State)];

    /// <summary>Has the nodes sweep until some tombstones are gone, and compares their replicas in between.</summary>
    /// <remarks>
    /// One replica removes a tombstone from all, itself last. A repair in the background may meanwhile copy it back to
    /// another, where no sweep is responsible for it. Nodes then wait for their next comparison, which is an hour away.
    /// </remarks>
    public Task SweepUntilAsync(Func<Task> sweep, Func<Task<bool>> areGone)
    {
        const int SweepsPerComparison = 5;

        // Such a repair may still be in flight. Replicas reject it once two more sweeps have raised the generation.
        const int SweepsUntilCertain = 2;
        var sweeps = 0;
        var timesGone = 0;
        return Eventually.HoldsAsync(
            "the tombstones are gone",
            async () =>
            {
                await sweep();
                timesGone = await areGone() ? timesGone + 1 : 0;
                if (++sweeps % SweepsPerComparison == 0 && timesGone == 0)
                {
                    await Node.Admin.CompareAsync(Table, Cancellation);
                }

                return timesGone > SweepsUntilCertain;
            }
        );
    }

    /// <summary>Has it take no part in comparisons and hand-offs that others begin.</summary>
    public void RefuseRepairs() =>
        Arriving = (channel, _) =>
            channel == PeerChannel.CopyComparisons ? throw new PeerUnavailableException("lost") : Task.CompletedTask;

    /// <summary>Waits, as the leader, until a node may gain or lose its vote.</summary>
    public Task PrepareAsync(string node, bool isAlive = true) =>
        Eventually.HoldsAsync(
            $"the vote of {node} may change",
            async () => await Node.PrepareVoteChangeAsync(node, isAlive, Cancellation) is null
        );

    public Table Table =>
        Node.Tables.FindLeaderless("carts") ?? throw new InvalidOperationException("the table is not defined");

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        Store.Dispose();
    }

    private void Apply(Operation operation) => Apply(EntryCodec.EncodeTransaction(Transaction.Of(operation)));

    private sealed class FollowerLog : IPlacementLog
    {
        public bool IsLeader => false;

        public ValueTask<Proposal> ProposeAsync(ReadOnlyMemory<byte> transaction, CancellationToken cancellation) =>
            new(new Proposal.NotLeader());
    }

    /// <summary>
    /// A node from one start to its stop. The timers of its queues outlive that, which those of a process do not. So
    /// an ended run sends nothing, and a frame that was sent to it never reaches the next run.
    /// </summary>
    private sealed class Run(TestHolder holder) : IReplicaNodes, IReplicaLink
    {
        private volatile IReplicaHandler? _handler;
        private volatile bool _hasEnded;

        public ReplicaNodes Current => holder.Current;

        public ulong HistoryId => holder.HistoryId;

        public long LostUpTo => holder.LostUpTo;

        public IReplicaHandler? ReplicaHandler
        {
            set => _handler = value;
        }

        public void End() => _hasEnded = true;

        public TimeSpan PacingOf(PeerChannel channel) => holder.RoundTrip;

        public IReplicaLink? LinkTo(string id)
        {
            var other = holder._all.SingleOrDefault(node => node._name == id && !node.IsAway)?._run;
            if (other is null || holder.IsAway || _hasEnded)
            {
                return null;
            }

            return new Link(holder, other);
        }

        public async ValueTask<TReply> CallReplicaAsync<TReply>(
            PeerChannel channel,
            ReadOnlyMemory<byte> frame,
            Func<ReadOnlyMemory<byte>, TReply> read,
            TimeSpan limit,
            CancellationToken token
        )
        {
            await Task.Yield();
            await (holder.Arriving?.Invoke(channel, frame[Frame.HeadLength..].ToArray()) ?? Task.CompletedTask);
            var answer =
                _handler is { } handler && !holder.IsAway
                    ? await handler.RespondAsync(channel, frame[Frame.HeadLength..].ToArray(), token)
                    : throw new PeerUnavailableException("it is away");
            return read(answer.AsMemory(Frame.HeadLength));
        }
    }

    /// <summary>Loses the responses to a sender that has gone away meanwhile: they could tell it later news.</summary>
    private sealed class Link(TestHolder sender, IReplicaLink link) : IReplicaLink
    {
        public TimeSpan PacingOf(PeerChannel channel) => link.PacingOf(channel);

        public ValueTask<TReply> CallReplicaAsync<TReply>(
            PeerChannel channel,
            ReadOnlyMemory<byte> frame,
            Func<ReadOnlyMemory<byte>, TReply> read,
            TimeSpan limit,
            CancellationToken token
        ) =>
            channel == PeerChannel.CopyComparisons && !sender.SendsRepairs
                ? throw new PeerUnavailableException("lost")
                : link.CallReplicaAsync(
                    channel,
                    frame,
                    answer => sender.IsAway ? throw new PeerUnavailableException("it is away") : read(answer),
                    limit,
                    token
                );
    }
}

/// <summary>The test's clock as one node sees it, with a time of day that the test can move.</summary>
internal sealed class ShiftedTime : TimeProvider
{
    private readonly TestClock _clock = TestClock.Current;

    public TimeSpan Ahead { get; set; }

    /// <summary>How far its monotonic clock is ahead.</summary>
    public TimeSpan Passed { get; set; }

    public override long TimestampFrequency => TimeSpan.TicksPerSecond;

    public override long GetTimestamp() => _clock.GetTimestamp() + Passed.Ticks;

    public override DateTimeOffset GetUtcNow() => _clock.GetUtcNow() + Ahead;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        _clock.CreateTimer(callback, state, dueTime, period);
}
