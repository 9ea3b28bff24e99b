using System.Text.RegularExpressions;
using System.Xml.Linq;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Runs;
using RaftCluster.Chaos.Soak;

namespace RaftCluster.Tests.Chaos;

/// <summary>The verdicts of <c>chaos soak</c> on made-up samples of 90 minutes.</summary>
public sealed partial class SoakCheckTests
{
    private const string NoLeader = "RaftClusterNoLeader";

    private readonly List<SampleRecord> _samples = [.. Enumerable.Range(0, 360).Select(Healthy)];

    [Fact]
    public void Healthy_run_passes() => Assert.Equal("ok", Judge().Verdict);

    [Fact]
    public void Each_measure_that_keeps_rising_is_reported()
    {
        foreach (var measure in Measure.All)
        {
            _samples.ForEach(sample => sample.Values[measure.Key]["n1"] += 8 * MinuteOf(sample));
        }

        var rising = LevelCheck.Judge(_samples, Assert.Fail).Select(violation => violation.Subject);

        Assert.Equal(Measure.All.Select(measure => $"{measure.Title} of n1"), rising);
    }

    [Theory]
    [InlineData("p50", 1.2, "ok"), InlineData("p50", 1.3, "violated"), InlineData("p99", 1.3, "violated")]
    [InlineData("memory", 2, "ok")]
    public void Latency_may_level_off_only_within_a_quarter_of_its_start(string measure, double factor, string verdict)
    {
        _samples[100..].ForEach(sample => sample.Values[measure]["n2"] *= factor);

        Assert.Equal(verdict, Judge().Verdict);
    }

    [Fact]
    public void Latency_without_a_start_is_inconclusive()
    {
        _samples[..40].ForEach(sample => sample.Values["p50"].Remove("n2"));

        Assert.Equal("unknown", Judge().Verdict);
    }

    [Fact]
    public void Sharded_row_that_lacks_an_acknowledged_addition_is_reported()
    {
        var add = new Operation
        {
            Workload = Workload.Sharded,
            Process = 1,
            Node = "n1",
            Kind = OperationKind.Patch,
            Key = "lost",
            Value = "a",
            Begin = 1,
            End = 2,
            Outcome = Outcome.Ok,
        };
        var read = add with
        {
            Kind = OperationKind.Read,
            Consistency = Consistency.Linearizable,
            Value = null,
            Begin = 3,
            End = 4,
        };

        Assert.Equal("ok", Judge(add, read with { Result = """{"n":1,"tags":["a"]}""" }).Verdict);
        Assert.Equal("lost", Assert.Single(Judge(add, read).Violations).Subject);
    }

    [Fact]
    public void Shared_tables_count_towards_the_verdict()
    {
        EndViolation[] wrong = [new(nameof(Promise.MergesAreExact), "the sum at us", "2", "1")];

        Assert.Equal("violated", Judge(new SitesRecord(1, wrong, 1, [])).Verdict);
        Assert.Equal("violated", Judge(new SitesRecord(1, [], 1, wrong)).Verdict);
        Assert.Equal("unknown", Judge(new SitesRecord(0, [], 1, [])).Verdict);
        Assert.Equal("unknown", Judge(new SitesRecord(1, [], 0, [])).Verdict);
    }

    [Theory]
    [InlineData("eu", 5, true, null, 0), InlineData("eu", 5, false, null, 1)]
    [InlineData("us", 1, false, null, 0), InlineData("us", 5, false, null, 1)]
    [InlineData("eu", 5, false, "kill-all", 1), InlineData("eu", 5, false, "clock", 0)]
    [
        InlineData("us", 20, false, null, 0),
        InlineData("us", 20, true, null, 1),
        InlineData("us", 20, true, "kill-all", 0)
    ]
    public void Shared_row_must_last_until_its_deadline_and_no_longer(
        string site,
        int second,
        bool found,
        string? fault,
        int wrong
    )
    {
        static Sighting At(string site, int second, bool hasRow) =>
            new("k", site, second * 1_000_000L, (second * 1_000_000L) + 1, hasRow);

        var judged = SharedExpiry.Judge(
            [At("eu", 0, hasRow: true)],
            [At("us", 2, hasRow: true), At(site, second, found)],
            fault is null ? [] : [FaultOf(fault, Effect.Installed)]
        );

        Assert.Equal(wrong, judged.OfType<Violation>().Count());
    }

    [Fact]
    public void Leak_is_found_although_restarts_reset_it()
    {
        _samples.ForEach(sample => sample.Values["memory"]["n2"] += MinuteOf(sample) % 55);

        Assert.Equal(["Private memory (MiB) of n2"], Violated());
    }

    [Fact]
    public void Cache_that_fills_after_the_last_fault_passes()
    {
        _samples.ForEach(sample => sample.Values["memory"]["n1"] += 5 * Math.Clamp(MinuteOf(sample) - 55, 0, 15));

        Assert.Equal("ok", Judge().Verdict);
    }

    [Fact]
    public void Short_run_is_inconclusive()
    {
        Change(0, 90, sample => sample with { At = sample.At / 3 });

        Assert.Contains("levelling off", Assert.Single(Judge().Unjudged), StringComparison.Ordinal);
    }

    [Fact]
    public void Series_that_stops_is_inconclusive()
    {
        _samples[^40..].ForEach(sample => sample.Values["files"].Remove("n2"));

        Assert.StartsWith("Open files of n2", Assert.Single(Judge().Unjudged), StringComparison.Ordinal);
    }

    [Theory, InlineData("RaftClusterNodeDown"), InlineData(NoLeader)]
    public void Alert_that_does_not_begin_during_its_fault_is_reported(string throughout)
    {
        Change(8, 22, sample => sample with { Alerts = [throughout] });

        Assert.Equal([NoLeader], Violated());
    }

    [Theory]
    [InlineData(3, NoLeader, "violated"), InlineData(40, NoLeader, "ok"), InlineData(60, NoLeader, "ok")]
    [InlineData(80, NoLeader, "violated"), InlineData(80, "RaftClusterConflictsOpen", "ok")]
    public void Alert_is_false_only_in_quiet_periods(int minute, string alert, string verdict)
    {
        Change(minute, minute + 0.1, sample => sample with { Alerts = [alert] });

        Assert.Equal(verdict, Judge().Verdict);
    }

    [Fact]
    public void Alert_of_diverged_rows_is_reported_during_faults_too()
    {
        Change(40, 41, sample => sample with { Alerts = ["RaftClusterDiverged"] });

        Assert.Equal(["RaftClusterDiverged"], Violated());
    }

    [Theory, InlineData(8, 22), InlineData(80, 90)]
    public void Unresponsive_Prometheus_is_inconclusive(int from, int to)
    {
        Change(from, to, sample => sample with { Alerts = null });

        Assert.Equal("unknown", Judge().Verdict);
    }

    [Fact]
    public void Lasting_fault_that_was_skipped_is_inconclusive()
    {
        Change(8, 22, sample => sample with { Alerts = [] });

        Assert.Equal("unknown", Judge(FaultOf("kill-majority", Effect.Skipped)).Verdict);
    }

    [Fact]
    public void Lasting_faults_and_their_alerts_exist()
    {
        var rules = PrometheusProcess.Rules("alerts.yml", 1);

        Assert.Empty(AlertCheck.Lasting.Select(each => each.Fault).Except(FaultList.All.Select(fault => fault.Name)));
        Assert.All(
            AlertCheck.Lasting.SelectMany(each => each.Alerts),
            alert => Assert.Matches($@"alert: {alert}\s", rules)
        );
    }

    [Theory, InlineData("alerts.yml"), InlineData("recording.yml")]
    public void Rules_forget_events_within_the_recovery_period(string file)
    {
        var windows = EventWindow().Matches(PrometheusProcess.Rules(file, 1));

        var longest = windows.Max(window => RunCommand.Time(window.Groups[1].Value) ?? TimeSpan.MaxValue);

        Assert.InRange(longest.TotalMinutes, 1, SoakRun.RecoveryMinutes - 1);
    }

    [Theory, InlineData(1, "15m", "5m"), InlineData(0.1, "90s", "30s"), InlineData(0.001, "10s", "1s")]
    public void Rules_are_shortened_with_the_run(double scale, string window, string wait)
    {
        var rules = PrometheusProcess.Rules("alerts.yml", scale);

        Assert.Contains($"leader_changes_total[{window}]", rules, StringComparison.Ordinal);
        Assert.Matches($@"p99_5m > 0.1'\s+for: {wait}", rules);
    }

    [Fact]
    public void Plot_has_each_series_and_leaves_gaps_open()
    {
        _samples[100].Values["memory"].Remove("n1");

        var lines = XElement
            .Parse(SoakReport.Plot(_samples))
            .Elements()
            .Where(shape => shape.Attribute("fill")?.Value == "none");

        Assert.Equal(
            [2, .. Enumerable.Repeat(1, 2 * Measure.All.Count)],
            lines.Select(line => line.Attribute("d")!.Value.Count(step => step == 'M'))
        );
    }

    private static SampleRecord Healthy(int quarterMinute) =>
        new()
        {
            At = quarterMinute * 15_000_000L,
            Period = (SoakPeriod)((int[])[8, 22, 55, 72]).Count(start => quarterMinute / 4 >= start),
            Fault = quarterMinute / 4 is >= 8 and < 22 ? "kill-majority" : null,
            Alerts = quarterMinute / 4 == 9 ? [NoLeader] : [],
            Values = Measure.All.ToDictionary(
                measure => measure.Key,
                _ => new Dictionary<string, double> { ["n1"] = 100 + (quarterMinute % 5), ["n2"] = 200 }
            ),
        };

    private static FaultRecord FaultOf(string name, Effect effect) =>
        new()
        {
            Fault = name,
            Nodes = [],
            Begin = 0,
            End = 0,
            Effect = effect,
        };

    private static double MinuteOf(SampleRecord sample) => sample.At / 6e7;

    private void Change(double from, double to, Func<SampleRecord, SampleRecord> change)
    {
        foreach (var (at, sample) in _samples.Index().ToList())
        {
            _samples[at] = MinuteOf(sample) >= from && MinuteOf(sample) < to ? change(sample) : sample;
        }
    }

    private IEnumerable<string> Violated() => Judge().Violations.Select(violation => violation.Subject);

    private Judgement Judge(params HistoryRecord[] more)
    {
        var judged = Judgement.Of(
            new RunHistory([.. _samples, new SitesRecord(1, [], 1, []), .. more, new EndRecord { At = 0 }])
        );
        return judged with { Unjudged = [.. judged.Unjudged.Except(["the history has no operations"])] };
    }

    [GeneratedRegex(@"\b(?:rate|increase|changes|max_over_time)\([^\[]*\[(\w+)\]")]
    private static partial Regex EventWindow();
}
