using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Runs;

namespace RaftCluster.Chaos.Soak;

/// <summary>Leads a run through the periods of a soak test, and samples it meanwhile.</summary>
internal sealed class SoakRun(ChaosRun run, RunOptions options, IReadOnlyList<Fault> faults)
{
    public static readonly TimeSpan FullTime = TimeSpan.FromMinutes(90);

    /// <summary>For nodes to notice a change, and Prometheus to scrape and evaluate it. It can't be scaled.</summary>
    private static readonly TimeSpan _detection = TimeSpan.FromSeconds(20);

    private readonly Random _chance = new(options.Seed);
    private readonly double _scale = options.Time / FullTime;
    private volatile Stage _stage = new(SoakPeriod.Baseline);

    private TimeSpan Interval => TimeSpan.FromSeconds(_scale < 0.5 ? 2 : 5);

    private TimeSpan Now => TimeSpan.FromMicroseconds(run.Journal.Now);

    public async Task RunAsync()
    {
        await using var prometheus = await PrometheusProcess.StartAsync(options.Folder, _scale, Interval);
        using var over = new CancellationTokenSource();
        var sampling = SampleAsync(prometheus, over.Token);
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

        // After bit rot, the faults that roll a disk back are unsafe, so it waits until they have had their turn.
        var end = Now + Minutes(33);
        await RunStageAsync(
            new(SoakPeriod.Mixed),
            () => MixAsync([.. faults.Where(fault => fault is not BitRotFault)], Minutes(13))
        );
        var injected = new RunHistory(run.Journal.Records).Faults.FindAll(fault => fault.Effect == Effect.Installed);
        var missing = faults.ExceptBy(injected.Select(fault => fault.Fault), fault => fault.Name);
        foreach (var fault in missing.OrderBy(fault => fault is BitRotFault).TakeWhile(_ => Now < end))
        {
            await RunStageAsync(new(SoakPeriod.Mixed), () => InjectAsync(fault, TimeSpan.FromSeconds(5)));
        }

        await RunStageAsync(new(SoakPeriod.Mixed), () => MixAsync(faults, end - Now));

        // The rules that count events look back 15 minutes.
        await RunStageAsync(new(SoakPeriod.Recovery), () => run.Context.HoldAsync(Minutes(16) + _detection));
        await RunStageAsync(new(SoakPeriod.Quiet), () => run.Context.HoldAsync(Minutes(18)));
        await over.CancelAsync();
        await sampling;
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

    private async Task SampleAsync(PrometheusProcess prometheus, CancellationToken over)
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
                    Values = Measure.TakeAll(run.Context, recent),
                    Violations = violations.Count == 0 ? null : violations,
                }
            );
            await Until.PassedAsync(Interval, over);
        }
    }

    private sealed record Stage(SoakPeriod Period, string? Fault = null);
}
