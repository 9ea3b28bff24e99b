using System.Diagnostics;
using System.Text;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Consensus.Log.Simulation;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// Real cores on a network and disks in memory. The library takes no clock, so time is real: a seed repeats the faults,
/// and not the threads.
/// </summary>
internal sealed partial class CoreCluster : ISimulatedCluster, IAsyncDisposable
{
    public static readonly TimeSpan Timeout = TimeSpan.FromMilliseconds(150);

    /// <summary>Far more election timeouts than progress takes on a machine that stands still for seconds.</summary>
    private const int Bound = 120;

    private readonly Member[] _members;
    private readonly CoreNode?[] _nodes;
    private readonly (SimulatedDisk Disk, bool IsNew, string? Reason, ConfigurationAt Members)[] _folders;
    private readonly List<Task> _background = [];
    private readonly FailoverMode _mode;
    private readonly Random _random;

    private CoreCluster(int nodes, int voters, FailoverMode mode, Random random)
    {
        var clock = Stopwatch.StartNew();
        (_members, _nodes, _mode, _random) = (Members.Of(nodes), new CoreNode[nodes], mode, random);
        (History, Network) = (new History(() => clock.Elapsed, voters), new Network(nodes, Timeout, random));
        History.Note(Network.ToString());
        var first = ConfigurationAt.Initial(_members[..voters]);
        _folders = [.. _members.Select(_ => (new SimulatedDisk(), true, (string?)null, first))];
    }

    public TimeSpan ElectionTimeout { get; private init; } = Timeout;

    public int? SegmentBytes { get; private init; }

    public Network Network { get; }

    public History History { get; }

    public ISimulatedNode this[int node] => _nodes[node]!;

    /// <summary>Runs a seed: most have any faults, and the others hand over or change the members.</summary>
    public static async Task<History> RunAsync(int seed)
    {
        var random = new Random(seed);
        var kind = random.Next(6);
        var voters = kind < 2 ? 3 : random.GetItems<int>([2, 3, 3, 3, 4, 5, 5], 1)[0];
        var mode = kind == 0 ? FailoverMode.Manual : FailoverMode.Automatic;
        await using var cluster = new CoreCluster(kind == 1 ? voters + 1 : voters, voters, mode, random);
        foreach (var (node, state) in StartState.Draw(voters, random, cluster.History).Index())
        {
            await cluster.FillAsync(node, state);
            await cluster.StartAsync(node, Loss.Nothing);
        }

        var schedule = new Schedule(cluster, voters, random, Bound);
        await (
            kind switch
            {
                0 => schedule.RunHandOversAsync(),
                1 => cluster.GrowAsync(schedule, joiner: voters),
                _ => schedule.RunFaultsAsync(),
            }
        );
        return cluster.History;
    }

    /// <summary>Runs a seed of <see cref="DiskSchedule"/>, with timeouts that a slow sync fits into.</summary>
    public static async Task<History> RunDiskFaultsAsync(int seed)
    {
        var random = new Random(seed);
        var voters = random.Next(3) == 0 ? 5 : 3;
        await using var cluster = new CoreCluster(voters, voters, FailoverMode.Automatic, random)
        {
            ElectionTimeout = Timeout * 5,
            // Each new segment takes several fsyncs. A slow disk then counts as stalled, and its node resigns even if
            // it would never have handed over.
            SegmentBytes = 16 << 20,
        };
        // These links reorder a stream, and a voter that keeps rejecting appends is never fit to take over.
        cluster.Network.IsRough = false;
        var members = cluster._folders[0].Members;
        var preferred = members.Configuration.Members[0] with { AssignedPriority = 200 };
        var configuration = members.Configuration.WithStateVersion(EntryCodec.Format).With(preferred);
        for (var node = 0; node < voters; node++)
        {
            cluster._folders[node].Members = members with { Configuration = configuration };
            await cluster.StartAsync(node, Loss.Nothing);
        }

        await new DiskSchedule(cluster, new Schedule(cluster, voters, random, Bound), random).RunAsync(kind: seed);
        return cluster.History;
    }

    /// <summary>Kills the leader when a sync of one follower, or of all, outlasts the timeout of a call.</summary>
    public static async Task<History> RunSlowElectionAsync(int seed)
    {
        var (random, voters) = (new Random(seed), seed % 4 == 0 ? 5 : 3);
        await using var cluster = new CoreCluster(voters, voters, FailoverMode.Automatic, random)
        {
            ElectionTimeout = Timeout * 4,
        };
        cluster.Network.IsRough = false;
        int[] all = [.. Enumerable.Range(0, voters)];
        foreach (var node in all)
        {
            await cluster.StartAsync(node, Loss.Nothing);
        }

        var schedule = new Schedule(cluster, voters, random, Bound);
        await schedule.RequireProgressAsync(all);
        await schedule.RequireAsync(() => all.All(node => cluster[node].IsWhole), () => "a node stays new");
        var leader = schedule.Leader;
        int[] rest = [.. all.Except([leader])];
        int[] slow = seed % 4 < 2 ? rest : [rest[seed % 2]];
        schedule.Do("slows the disks of", slow, node => cluster.Find(node)!.SyncTime = TimeSpan.FromSeconds(2));
        schedule.Do("kills", [leader], cluster.Kill);
        await schedule.RequireAsync(
            () => rest.Any(node => cluster.Find(node)!.Core.Raft.LeadsWithCommit),
            () => "no leader commits"
        );
        return cluster.History;
    }

    /// <summary>The process that a node has now; null when it never had one.</summary>
    public CoreNode? Find(int node) => _nodes[node];

    public Task PassAsync(double timeouts) => Task.Delay(ElectionTimeout * timeouts);

    public void Kill(int node)
    {
        if (_nodes[node] is not { IsUp: true } victim)
        {
            return;
        }

        // The marks before the disk: a node must not count as caught up by entries that the copy lacks.
        victim.Kill();
        var (storage, members) = (victim.Storage, _folders[node].Members);
        var (isNew, reason, hasEntries) = (storage.IsNew, storage.RebuildReason, storage.Log.SyncedIndex > 0);
        _folders[node] = (storage.Disk.AfterCrash(Survival.Nothing), isNew, reason, members);
        victim.Left = (!isNew && reason is null, hasEntries);
        _background.Add(victim.DisposeAsync().AsTask());
        foreach (var other in _nodes.Where(other => other is { IsUp: true } && Network.Connects(node, other.Number)))
        {
            other!.Core.Detector.OnDisconnected(victim.Name);
        }
    }

    public async Task StartAsync(int node, Loss loss)
    {
        var (disk, isNew, reason, members) = _folders[node];
        var storage = new SimulatedStorage(
            loss == Loss.Nothing ? disk : new SimulatedDisk(),
            members,
            Fail,
            SegmentBytes
        )
        {
            IsNew = loss == Loss.Nothing ? isNew : loss == Loss.Disk,
            RebuildReason = loss == Loss.Nothing ? reason : null,
        };
        storage.RebuildReason ??= loss is Loss.Log or Loss.Entries ? "its log is gone" : null;
        storage.LostLogEnd = loss == Loss.Nothing ? _nodes[node]?.Storage.LostLogEnd : null;
        if (loss == Loss.Entries && !isNew && reason is null)
        {
            await using var old = new SimulatedStorage(disk, members, Fail);
            storage.Votes.Save(old.Votes.Term, old.Votes.VotedFor.Span);
            storage.LostLogEnd = new(old.Log.TermAt(old.Log.LastIndex) ?? 0, old.Log.LastIndex);
        }

        var options = new ConsensusOptions
        {
            Self = _members[node],
            Members = [.. _members],
            ClusterId = 1,
            FirstStateVersion = EntryCodec.Format,
            Failover = _mode,
            ElectionTimeout = ElectionTimeout,
            HeartbeatInterval = ElectionTimeout / 6,
            StallAfter = ElectionTimeout,
            HandOverAfter = ElectionTimeout,
            PromotionAfter = TimeSpan.Zero,
            ReplaceDeadVotersAfter = ReplaceAfter,
        };
        var started = new CoreNode(this, node, options, storage, _random.Next());
        await started.StartAsync();
        _nodes[node] = started;
    }

    public void HandOver(int leader, int heir)
    {
        if (_nodes[leader] is { IsUp: true } node)
        {
            _background.Add(node.Core.LeadershipChanges.HandOverAsync(History.NameOf(heir), node.Ended).AsTask());
        }
    }

    public void Call(int node, bool isCalled) => _nodes[node]!.Core.Elector.RequestCampaign(isCalled);

    public async ValueTask DisposeAsync()
    {
        Array.ForEach([.. Enumerable.Range(0, _nodes.Length)], Kill);
        await Task.WhenAll(_background).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void Fail(int code, string why) => History.Require(false, $"a node ended with {code}: {why}");

    private async Task FillAsync(int node, StartState state)
    {
        await using var storage = new SimulatedStorage(_folders[node].Disk, _folders[node].Members, Fail);
        storage.Votes.Save(state.Term, state.Vote is { } vote ? Encoding.UTF8.GetBytes(History.NameOf(vote)) : []);
        state.Log.ForEach(term => storage.Log.Append(term, LogEntryKind.Empty, default));
        await storage.Log.SyncAsync(state.Log.Count);
        _folders[node].IsNew = state.IsNew;
    }

    /// <summary>A deposed leader wakes while its successor adds a member, whose rows are slow at first.</summary>
    private async Task GrowAsync(Schedule schedule, int joiner)
    {
        int[] voters = [.. Enumerable.Range(0, joiner)];
        await schedule.RequireProgressAsync(voters);
        var old = schedule.Leader;
        schedule.Do("freezes", [old], node => this[node].IsFrozen = true);
        schedule.Do("isolates", [old], Network.Isolate);
        await schedule.RequireProgressAsync(voters);

        var (add, leader) = (new MemberChange.Add(_members[joiner], Promotion.Auto), _nodes[schedule.Leader]!);
        int[] slow = [.. voters.Except([old, leader.Number])];
        schedule.Do("freezes", slow, node => this[node].IsFrozen = true);
        Network.Heal([old, leader.Number]);
        Network.Cut(leader.Number, old);
        using var limit = new CancellationTokenSource(Timeout * Bound);
        var adding = leader.Core.ChangeMembersAsync(add, limit.Token).AsTask();
        schedule.Do("wakes", [old], node => this[node].IsFrozen = false);
        await PassAsync(_random.NextDouble() / 2);
        schedule.Do("wakes", slow, node => this[node].IsFrozen = false);
        if (await adding is not MembershipResponse.Done { Now: var members })
        {
            await schedule.HealAsync(voters);
            await schedule.RequireProgressAsync(voters);
            return;
        }

        _folders[joiner].Members = members;
        schedule.Do("cuts off", [joiner], Network.Isolate);
        await StartAsync(joiner, Loss.Disk);
        var joined = _nodes[joiner]!;
        joined.IsApplyHeld = true;
        await schedule.HealAsync([.. voters, joiner]);
        await PassAsync(8);
        bool HasVote() =>
            _nodes.Any(node =>
                node!.Storage.Configurations.Newest(node.Storage.Log).Configuration.Find(joined.Name)
                    is { IsVoter: true }
            );
        History.Require(!HasVote(), $"{joined.Name} got a vote before it had caught up");
        joined.IsApplyHeld = false;
        await schedule.RequireAsync(HasVote, () => $"no vote for {joined.Name}");
        await schedule.RequireProgressAsync([.. voters, joiner]);
    }
}
