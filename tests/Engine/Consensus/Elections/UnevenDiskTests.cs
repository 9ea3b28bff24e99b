using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus.Elections;

/// <summary>Three voters sync without a pause, in virtual time and with the default settings. n1 leads.</summary>
public sealed class UnevenDiskTests
{
    private const int StepMs = 10;
    private const int HeartbeatMs = 100;
    private const int ElectionTimeoutMs = 500;
    private const int MaxHangMs = 1300;
    private const int Hang = int.MaxValue / 2;

    private static readonly string[] _names = ["n1", "n2", "n3"];

    private readonly Disk[] _disks = [new(), new(), new()];
    private int _now;
    private int _heardAt;

    public static TheoryData<string, int> Cases =>
        new(
            from kind in (string[])["800", "2000", "even", "skewed"]
            from seed in Enumerable.Range(1, 5)
            select (kind, seed)
        );

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 20)];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory, MemberData(nameof(Cases))]
    public void Equally_uneven_disks_keep_their_leader(string kind, int seed)
    {
        var random = new Random(seed);
        int Draw(int node) =>
            kind switch
            {
                "800" => random.Next(20) == 0 ? 800 : 1,
                "2000" => random.Next(20) == 0 ? 2000 : 1,
                "even" => random.Next(1, 2000),
                _ => (int)Math.Pow(2000, random.NextDouble()),
            };

        // No node can tell a first sync of over a second from a hang.
        Run(30_000, Draw);

        Assert.Null(Run(120_000, Draw));
        Assert.DoesNotContain(_disks, disk => disk.Rules.Verdict.IsOvertaken);
    }

    [Theory, MemberData(nameof(Seeds))]
    public void First_long_syncs_after_a_quiet_minute_keep_the_leader(int seed)
    {
        var random = new Random(seed);
        Run(61_000, _ => 1);

        Assert.Null(Run(30_000, _ => random.Next(20) == 0 ? 800 : 1));
    }

    [Fact]
    public void Leader_whose_disk_alone_hangs_is_replaced_within_a_bound()
    {
        Run(5000, _ => 1);

        Assert.InRange(Run(5000, node => node == 0 ? Hang : 1)!.Value, 0, MaxHangMs);
    }

    [Fact]
    public void Earlier_stall_of_a_voter_does_not_excuse_the_leader()
    {
        Run(StepMs, node => node == 1 ? 5000 : 1);
        Run(10_000, _ => 1);

        Assert.InRange(Run(5000, node => node == 0 ? Hang : 1)!.Value, 0, MaxHangMs);
    }

    [Fact]
    public void Hung_leader_among_uneven_disks_is_replaced_too()
    {
        var random = new Random(1);
        Run(30_000, _ => random.Next(20) == 0 ? 800 : 1);

        Assert.InRange(Run(5000, node => node == 0 ? Hang : 1)!.Value, 800, 3000);
    }

    [Fact]
    public void Leader_whose_disk_alone_is_uneven_is_replaced_and_on_probation()
    {
        var random = new Random(1);

        Assert.NotNull(Run(15_000, node => node == 0 && random.Next(20) == 0 ? 800 : 1));
        Assert.True(_disks[0].Rules.IsOnProbation);
    }

    [Fact]
    public async Task Leader_sends_heartbeats_during_a_sync_that_is_usual()
    {
        await using var cluster = await ScriptedCluster.LeadAsync(3);
        var watch = cluster.Core.DiskWatch;
        watch.Start();
        _ = await watch.RespondAsync("n2", new DiskQuery(DiskHealth.Ok, TimeSpan.FromMinutes(2)), Token);
        await Eventually.HoldsAsync("the report counts", () => watch.IsSyncUsual);
        using var hung = new ManualResetEventSlim();
        cluster.Disk.BeforeSync = _ => hung.Wait(Token);
        var heartbeats = 0;
        var peer = cluster.Peers["n2"];
        var before = cluster.LastIndex;
        peer.OnAppend = request =>
        {
            Interlocked.Add(ref heartbeats, request.PreviousIndex > before ? 1 : 0);
            return Task.FromResult(peer.Take(request));
        };

        var write = Task.Run(
            async () => await cluster.Proposer.ProposeAsync(TestCluster.Put("a", "1"), Durability.Quorum, Token),
            Token
        );
        try
        {
            await Eventually.HoldsAsync("ten heartbeats", () => Volatile.Read(ref heartbeats) >= 10);
        }
        finally
        {
            cluster.Disk.BeforeSync = _ => { };
            hung.Set();
        }

        Assert.IsType<Proposal.Done>(await write);
    }

    /// <summary>Lets time pass. <paramref name="draw"/> gives the duration of a node's next sync, in ms.</summary>
    /// <returns>After how many ms the leader was first replaced, or handed over; null for never.</returns>
    private int? Run(int ms, Func<int, int> draw)
    {
        int? replacedAfter = null;
        for (var passed = 0; passed < ms; passed += StepMs, _now += StepMs)
        {
            for (var node = 0; node < _disks.Length; node++)
            {
                Step(node, draw);
            }

            var leader = _disks[0];
            _heardAt = _now - leader.BegunAt <= HeartbeatMs || leader.Rules.IsSyncUsual ? _now : _heardAt;
            if (
                _now - _heardAt >= ElectionTimeoutMs
                || leader.Rules.Verdict is { IsOvertaken: true } or { Health: DiskHealth.Slow }
            )
            {
                replacedAfter ??= passed;
            }
        }

        return replacedAfter;
    }

    private void Step(int node, Func<int, int> draw)
    {
        var disk = _disks[node];
        if (_now - disk.BegunAt >= disk.Takes)
        {
            disk.Syncs.Add(TimeSpan.FromMilliseconds(disk.Takes));
            (disk.BegunAt, disk.Takes) = (_now, draw(node));
        }

        // The nodes do not tick in step.
        var rules = disk.Rules;
        if ((_now + (node * 70)) % (int)rules.Period.TotalMilliseconds != 0)
        {
            return;
        }

        var committing = node == 0 ? disk.Syncs.Count + 1 : 0;
        rules.Tick(new DiskView(disk.Syncs.Count, IsSyncing: true, disk.Syncs.Median, 0, _names, default, committing));
        if (rules.NextQuery() is not { } query)
        {
            return;
        }

        foreach (var (at, other) in _disks.Index().Where(other => other.Index != node))
        {
            other.Rules.OnQuery(_names[node], query);
            var reply = new DiskReply(1, 0, other.Rules.SyncTime, other.Rules.CanProve(query), other.Rules.WasSlow);
            rules.OnReply(_names[at], rules.Now, reply, roundTrip: default);
        }
    }

    private sealed class Disk
    {
        public DiskRules Rules { get; } = new(TimeSpan.FromSeconds(1), firstProbation: TimeSpan.FromSeconds(30));

        public SyncTimes Syncs { get; } = new();

        public int BegunAt { get; set; }

        public int Takes { get; set; }
    }
}
