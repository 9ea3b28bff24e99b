using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Tests.Consensus.Elections;

/// <summary>The node n1 judges its disk, with the default times. The other voters reply within the tick.</summary>
public sealed class DiskRulesTests
{
    private static readonly DiskReply _quick = new(Term: 1, Applied: 0, Ms(2), HasSynced: true, WasSlow: false);
    private static readonly DiskReply _hung = _quick with { HasSynced = false };

    private readonly DiskRules _rules = new(TimeSpan.FromSeconds(1), firstProbation: TimeSpan.FromSeconds(30));
    private DiskView _view = new(Syncs: 0, IsSyncing: false, Ms(2), Applying: 0, ["n1", "n2", "n3"], Jitter: Ms(1));
    private int _queries;

    [Fact]
    public void Quick_disk_sends_no_queries()
    {
        Assert.Equal(DiskVerdict.Ok, Sync(seconds: 60, ms: 2, _quick, _quick));
        Assert.Equal(0, _queries);
    }

    [Fact]
    public void Hung_sync_is_overtaken_after_a_second_and_until_it_ends()
    {
        Assert.Equal(DiskVerdict.Ok, Hang(1, _quick, _quick));
        Assert.True(Hang(0.2, _quick, _quick).IsOvertaken);
        Assert.Equal(
            new(DiskHealth.Stalled, "its disk is stalled: an fsync of the Raft log has not completed after 10 s", true),
            Hang(9)
        );
        Assert.Equal(DiskVerdict.Ok, Sync(0.2, ms: 2));
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 1)]
    [InlineData(3, 1)]
    [InlineData(5, 2)]
    public void Hung_sync_is_only_reported_without_a_working_majority(int voters, int working)
    {
        _view = _view with { Voters = [.. Enumerable.Range(1, voters).Select(number => $"n{number}")] };

        var verdict = Hang(60, [.. Enumerable.Range(0, voters - 1).Select(other => other < working ? _quick : _hung)]);

        Assert.Equal((DiskHealth.Stalled, false), (verdict.Health, verdict.IsOvertaken));
        Assert.False(_rules.IsOnProbation);
    }

    [Fact]
    public void Disk_stays_stalled_between_syncs_that_all_take_seconds()
    {
        Hang(2, _quick, _quick);
        for (var sync = 0; sync < 5; sync++)
        {
            Assert.True(Sync(0.2, ms: 2000, _quick, _quick).IsOvertaken);
            Assert.True(Hang(1.8, _quick, _quick).IsOvertaken);
        }

        Assert.Equal(DiskVerdict.Ok, Sync(0.2, ms: 2, _quick, _quick));
    }

    [Fact]
    public void Disks_that_hang_and_recover_one_after_another_overtake_none()
    {
        Hang(0.6, _quick, _quick);
        Hang(20, _hung, _hung);

        Assert.False(Hang(2, _quick, _quick).IsOvertaken);
        Assert.True(Hang(2, _quick, _quick).IsOvertaken);
    }

    [Fact]
    public void Entry_is_stalled_only_long_after_the_others_have_applied_it()
    {
        _view = _view with { Applying = 7 };
        var done = _quick with { Applied = 7 };

        Assert.Equal(DiskVerdict.Ok, Sync(20, ms: 2, _quick, _quick));
        Assert.Equal(DiskVerdict.Ok, Sync(50, ms: 2, done, done));
        Assert.True(Sync(20, ms: 2, done, done).IsOvertaken);
    }

    [Theory]
    [InlineData(350, 2, 2, 1, DiskHealth.Slow)]
    [InlineData(40, 2, 2, 1, DiskHealth.Slow)]
    [InlineData(15, 0.1, 0.1, 1, DiskHealth.Ok)]
    [InlineData(350, 2, 200, 1, DiskHealth.Ok)]
    [InlineData(350, 350, 350, 1, DiskHealth.Ok)]
    [InlineData(90, 2, 2, 60, DiskHealth.Ok)]
    public void Disk_is_slow_only_beside_a_much_quicker_majority(
        double own,
        double second,
        double third,
        double jitter,
        DiskHealth health
    )
    {
        _view = _view with { Jitter = Ms(jitter) };

        var verdict = Sync(4, own, _quick with { SyncTime = Ms(second) }, _quick with { SyncTime = Ms(third) });

        Assert.Equal(health, verdict.Health);
    }

    [Fact]
    public void Burst_of_slow_syncs_before_an_idle_time_only_causes_probes()
    {
        Sync(2, ms: 100, _quick, _quick);
        _view = _view with { IsSyncing = false };

        Assert.Equal(DiskVerdict.Ok, Pass(10, syncs: 0, [_quick, _quick]));
        Assert.True(_rules.NeedsProbe(isOtherWritePending: false));
    }

    [Fact]
    public void Probation_doubles_with_each_relapse()
    {
        foreach (var seconds in (int[])[30, 60, 120])
        {
            Sync(10, ms: 350, _quick, _quick);
            Sync(seconds - 1, ms: 2);
            Assert.True(_rules.IsOnProbation);
            Sync(2, ms: 2);
            Assert.False(_rules.IsOnProbation);
        }
    }

    [Fact]
    public void Slow_disk_diverts_clients_until_its_probation_ends()
    {
        Sync(4, ms: 40, _quick, _quick);
        Assert.False(_rules.DivertsClients);
        Sync(4, ms: 350, _quick, _quick);
        Sync(29, ms: 2, _quick, _quick);
        Assert.True(_rules.DivertsClients);
        Sync(2, ms: 2, _quick, _quick);
        Assert.False(_rules.DivertsClients);
    }

    [Fact]
    public void Slow_disk_keeps_its_clients_unless_a_majority_takes_them()
    {
        DiskReply[][] minorities =
        [
            [_quick],
            [_quick, _quick with { WasSlow = true }],
        ];
        foreach (var replies in minorities)
        {
            Sync(4, ms: 350, _quick, _quick);
            Assert.True(_rules.DivertsClients);
            Sync(3, ms: 350, replies);
            Assert.False(_rules.DivertsClients);
        }
    }

    [Fact]
    public void Voter_that_was_slow_is_no_successor()
    {
        Sync(4, ms: 350, _quick with { WasSlow = true }, _quick);

        Assert.Equal((false, true), (_rules.IsBetter("n2"), _rules.IsBetter("n3")));
    }

    private static TimeSpan Ms(double milliseconds) => TimeSpan.FromMilliseconds(milliseconds);

    private DiskVerdict Hang(double seconds, params DiskReply[] replies)
    {
        _view = _view with { IsSyncing = true };
        return Pass(seconds, syncs: 0, replies);
    }

    private DiskVerdict Sync(double seconds, double ms, params DiskReply[] replies)
    {
        _view = _view with { IsSyncing = true, SyncTime = Ms(ms) };
        return Pass(seconds, syncs: 1, replies);
    }

    private DiskVerdict Pass(double seconds, int syncs, DiskReply[] replies)
    {
        for (var ticks = Math.Round(seconds / _rules.Period.TotalSeconds); ticks > 0; ticks--)
        {
            _view = _view with { Syncs = _view.Syncs + syncs };
            _rules.Tick(_view);
            if (_rules.NextQuery() is not null)
            {
                _queries++;
                foreach (var (other, reply) in replies.Index())
                {
                    _rules.OnReply($"n{other + 2}", _rules.Now, reply, roundTrip: Ms(1));
                }
            }
        }

        return _rules.Verdict;
    }
}
