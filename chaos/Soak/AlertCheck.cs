using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Soak;

/// <summary>Checks that lasting faults fire their alerts, and that quiet periods fire none.</summary>
internal static class AlertCheck
{
    /// <summary>A workload leaves conflicts open on purpose, so this alert is right at any time.</summary>
    private const string OpenConflicts = "RaftClusterConflictsOpen";

    /// <summary>No fault may make the rows of two nodes differ, so this alert is wrong at any time.</summary>
    private const string Diverged = "RaftClusterDiverged";

    /// <summary>The faults that are held for longer than their rules wait.</summary>
    public static readonly IReadOnlyList<(string Fault, double Minutes, string[] Alerts)> Lasting =
    [
        ("kill-follower", 1.5, ["RaftClusterNodeDown", "RaftClusterQuorumAtRisk"]),
        ("kill-majority", 0.5, ["RaftClusterNoLeader"]),
        ("slow-disk", 2, ["RaftClusterDiskSlow"]),
        ("isolate-leader", 2, ["RaftClusterNodeWithoutLeader", "RaftClusterLinkDown"]),
        ("hung-disk", 0.5, ["RaftClusterDiskStalled"]),
        ("clock-leader", 5.5, ["RaftClusterClockWrong"]),
    ];

    /// <summary>An alert counts only if it began during the fault.</summary>
    public static IEnumerable<Violation> Missing(RunHistory history, Action<string> undecided) =>
        from lasting in Lasting
        let during = Answered([.. history.Samples.Where(sample => sample.Fault == lasting.Fault)], undecided)
        where during.Count > 0 && !WasSkipped(history, lasting.Fault, undecided)
        from alert in lasting.Alerts
        let firing = during.ConvertAll(sample => sample.Alerts!.Contains(alert))
        where !firing.SkipWhile(fires => fires).Contains(true)
        select new Violation(
            Promise.AlertsAreAccurate,
            alert,
            $"that a lasting {lasting.Fault} fires it",
            firing[0] ? "that it was firing already" : "no alert"
        );

    public static IEnumerable<Violation> False(IReadOnlyList<SampleRecord> samples, Action<string> undecided) =>
        from period in samples.Where(IsQuiet).GroupBy(sample => sample.Period)
        from sample in Answered([.. period], undecided)
        from alert in sample.Alerts!
        where alert != OpenConflicts
        group sample.At / 1e6 by (alert, sample.Period) into fired
        select new Violation(
            Promise.AlertsAreAccurate,
            fired.Key.alert,
            "no alert without a fault",
            $"one from {fired.First():0} to {fired.Last():0} s"
        );

    public static IEnumerable<Violation> Divergences(IEnumerable<SampleRecord> samples) =>
        samples
            .Where(sample => sample.Alerts?.Contains(Diverged) == true)
            .Take(1)
            .Select(first => new Violation(
                Promise.AlertsAreAccurate,
                Diverged,
                "that no fault fires it",
                $"it at {first.At / 1e6:0} s"
            ));

    public static bool IsQuiet(SampleRecord sample) => sample.Period is SoakPeriod.Baseline or SoakPeriod.Quiet;

    /// <summary>The lasting turn is a fault's first in the run.</summary>
    private static bool WasSkipped(RunHistory history, string name, Action<string> undecided)
    {
        if (history.Faults.Find(fault => fault.Fault == name) is not { Effect: Effect.Skipped } skipped)
        {
            return false;
        }

        undecided($"the lasting {name} was skipped, so its alerts were not checked: {skipped.Detail}");
        return true;
    }

    private static List<SampleRecord> Answered(List<SampleRecord> samples, Action<string> undecided)
    {
        var answered = samples.FindAll(sample => sample.Alerts is not null);
        if (answered.Count < 0.9 * samples.Count)
        {
            undecided(
                $"Prometheus answered {answered.Count} of {samples.Count} queries from {samples[0].At / 1e6:0} s on"
            );
        }

        return answered;
    }
}
