using System.Runtime;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Subscriptions;

namespace RaftCluster.Chaos.Soak;

/// <summary>Leads a run through the periods of a soak test, and samples it meanwhile.</summary>
internal sealed class SoakRun(ChaosRun run, RunOptions options, IReadOnlyList<Fault> faults)
{
    /// <summary>Longer than any rule that counts events looks back.</summary>
    public const int RecoveryMinutes = 16;

    private const int QuietMinutes = 18;

    public static readonly TimeSpan FullTime = TimeSpan.FromMinutes(90);

    /// <summary>For nodes to notice a change, and Prometheus to scrape and evaluate it. It can't be scaled.</summary>
    private static readonly TimeSpan _detection = TimeSpan.FromSeconds(20);

    private static readonly TimeSpan _turn = TimeSpan.FromSeconds(5);

    private readonly Random _chance = new(options.Seed);
    private readonly double _scale = options.Time / FullTime;
    private volatile Stage _stage = new(SoakPeriod.Baseline);

    private TimeSpan Interval => TimeSpan.FromSeconds(_scale < 0.5 ? 2 : 5);

    private TimeSpan Now => TimeSpan.FromMicroseconds(run.Journal.Now);

    public async Task RunAsync()
    {
        // The nodes' traffic passes through this process, so a blocking collection of the history would partition them.
        GCSettings.LatencyMode = GCLatencyMode.SustainedLowLatency;
        await using var sites = await SoakSites.CreateAsync(run, options);
        await sites.StartAsync();
        await using var prometheus = await PrometheusProcess.StartAsync(options.Folder, _scale, Interval);
        await run.AttemptAsync(() => sites.DuringAsync(() => RunPeriodsAsync(prometheus, sites)));
        if (!run.Context.Stop.IsCancellationRequested)
        {
            run.Phase = "comparing the sites";
            await sites.JudgeAsync();
        }
    }

    private async Task RunPeriodsAsync(PrometheusProcess prometheus, SoakSites sites)
    {
        using var over = new CancellationTokenSource();
        var sampler = new Sampler(run.Context, sites.Other, SoakSetup.BackupInterval * Math.Max(0.1, _scale));
        var background = Task.WhenAll(
            SampleAsync(prometheus, sampler, over.Token),
            ResumeSubscriptionsAsync(over.Token)
        );
        await RunStageAsync(new(SoakPeriod.Baseline), () => run.Context.HoldAsync(Minutes(8)));
        foreach (var (name, minutes, _) in AlertCheck.Lasting)
        {
            foreach (var fault in faults.Where(fault => fault.Name == name))
            {
                await RunStageAsync(
                    new(SoakPeriod.Lasting, name),
                    () => InjectAsync(fault, Minutes(minutes) + _detection)
                );
            }
        }

        await sites.DisturbAsync(RunMixedPeriodAsync);
        if (Minutes(RecoveryMinutes + QuietMinutes).TotalMinutes + 1 >= LevelCheck.MinMinutes)
        {
            // It takes minutes, and only a run that can judge levelling off needs it.
            await RunStageAsync(new(SoakPeriod.Mixed), () => CacheWarmer.RunAsync(run.Group, sites.Other.Nodes[0]));
        }

        await RunStageAsync(
            new(SoakPeriod.Recovery),
            () => run.Context.HoldAsync(Minutes(RecoveryMinutes) + _detection)
        );
        await RunStageAsync(new(SoakPeriod.Quiet), () => run.Context.HoldAsync(Minutes(QuietMinutes)));
        await over.CancelAsync();
        await background;
    }

    private async Task RunMixedPeriodAsync()
    {
        // After bit rot, the faults that roll a disk back are unsafe, so it comes last.
        var (stage, end) = (new Stage(SoakPeriod.Mixed), Now + Minutes(30));
        var early = faults.Where(fault => fault is not BitRotFault).ToList();
        await RunStageAsync(stage, () => MixAsync(early, Minutes(15)));
        var injected = new RunHistory(run.Journal.Records).Faults.FindAll(fault => fault.Effect == Effect.Installed);
        var missing = early.ExceptBy(injected.Select(fault => fault.Fault), fault => fault.Name);
        foreach (var fault in missing.TakeWhile(_ => Now < end || options.Faults != "all"))
        {
            await RunStageAsync(stage, () => InjectAsync(fault, _turn));
        }

        await RunStageAsync(stage, () => MixAsync(early, end - Now));
        foreach (var rot in faults.Except(early))
        {
            await RunStageAsync(stage, () => InjectAsync(rot, _turn));
        }

        await RunStageAsync(stage, () => MixAsync(faults, Minutes(3)));
        if (run.Context.Rotten is not null)
        {
            await RunStageAsync(stage, ReplaceCorruptDiskAsync);
        }
    }

    /// <summary>Until an operator does this, the node may rightly alert or exit at any time.</summary>
    private async Task ReplaceCorruptDiskAsync()
    {
        await InjectAsync(FaultList.Parse("lose-disk", out _)[0], _turn);
        if (run.Journal.Records.OfType<FaultRecord>().Last() is { Fault: "lose-disk", Effect: Effect.Installed })
        {
            run.Context.Rotten = null;
        }
    }

    /// <summary>The receivers' random failures stop a key now and then, which would hold history and alert.</summary>
    private async Task ResumeSubscriptionsAsync(CancellationToken over)
    {
        using var nodes = new AnyNode(run.Context.World, new Random(options.Seed));
        while (!over.IsCancellationRequested)
        {
            await nodes.SendAsync("POST", $"{Worker.Subscription}/resume");
            await nodes.SendAsync("POST", $"{Receiver.Subscription}/resume");
            await Until.PassedAsync(4 * Interval, over);
        }
    }

    private TimeSpan Minutes(double inFullRun) => TimeSpan.FromMinutes(inFullRun * _scale);

    private Task InjectAsync(Fault fault, TimeSpan hold) =>
        run.Injector.RunAsync([new(TimeSpan.Zero, fault, hold, _chance.Next())], hold);

    private Task MixAsync(IReadOnlyList<Fault> some, TimeSpan time) =>
        run.Injector.RunAsync(Schedule.Of(some, time, _chance), time);

    private async Task RunStageAsync(Stage stage, Func<Task> work)
    {
        if (run.Context.Stop.IsCancellationRequested)
        {
            return;
        }

        (_stage, run.Phase) = (stage, $"{stage.Period} period".ToLowerInvariant());
        await run.AttemptAsync(work);
        if (run.Context.Stop.IsCancellationRequested)
        {
            return;
        }

        // A crash has been recorded as a violation, and should not spoil the remaining criteria.
        foreach (var node in run.Group.Nodes.Concat(run.Group.Replicas).Where(node => !node.IsUp))
        {
            node.Start();
        }

        await run.AttemptAsync(run.RecoverAsync);
    }

    private async Task SampleAsync(PrometheusProcess prometheus, Sampler sampler, CancellationToken over)
    {
        var (records, reported) = (0, 0);
        while (!over.IsCancellationRequested)
        {
            var stage = _stage;
            var alerts = await prometheus.FiringAsync();
            var recent = run.Journal.From(records);
            var violations = run.Violations.Skip(reported).Select(violation => violation.ToString()).ToList();
            (records, reported) = (records + recent.Count, reported + violations.Count);
            run.Journal.Add(
                new SampleRecord
                {
                    At = run.Journal.Now,
                    Period = stage.Period,
                    Fault = stage.Fault,
                    Alerts = alerts,
                    Values = await sampler.TakeAsync(recent),
                    Violations = violations.Count == 0 ? null : violations,
                }
            );
            await Until.PassedAsync(Interval, over);
        }
    }

    private sealed record Stage(SoakPeriod Period, string? Fault = null);
}
