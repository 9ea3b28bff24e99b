using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Report;

namespace RaftCluster.Tests.Chaos;

public sealed class ReportTests : IDisposable
{
    private static readonly DateTimeOffset _at = new(2026, 1, 2, 3, 4, 5, TimeSpan.Zero);

    private readonly string _folder = Directory.CreateTempSubdirectory("report").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public void A_violation_comes_with_its_operations_and_what_nodes_said_then()
    {
        File.WriteAllLines(
            Path.Combine(_folder, "n1.out"),
            [
                "2026-01-02T03:00:00.000Z info  long before",
                "2026-01-02T03:04:06.500Z info  stands for election",
                "2026-01-02T03:14:00.000Z info  long after",
            ]
        );

        var summary = Save(
            Ops.Write("register/a", "</script>", 1_000_000, 1_100_000, revision: 1),
            Ops.Read("register/a", null, 1_200_000, 1_300_000, revision: 1)
        );

        Assert.StartsWith("# violated", summary, StringComparison.Ordinal);
        Assert.Contains("chaos -- run --seed 5", summary, StringComparison.Ordinal);
        Assert.Contains("write register/a = </script>", summary, StringComparison.Ordinal);
        Assert.Contains("n1: 2026-01-02T03:04:06.500Z info  stands for election", summary, StringComparison.Ordinal);
        Assert.DoesNotContain("long before", summary, StringComparison.Ordinal);
        Assert.DoesNotContain("long after", summary, StringComparison.Ordinal);
    }

    [Fact]
    public void The_page_stands_alone_and_its_data_can_not_end_its_script()
    {
        Save(
            Ops.Write("register/a", "</script>", 1_000_000, 1_100_000, revision: 1),
            Ops.Read("register/a", null, 1_200_000, 1_300_000, revision: 1)
        );

        var page = File.ReadAllText(Path.Combine(_folder, RunReport.PageName));

        Assert.Equal(1, page.Split("</script>").Length - 1);
        Assert.DoesNotContain("src=", page, StringComparison.Ordinal);
        Assert.DoesNotContain("https://", page, StringComparison.Ordinal);
        Assert.Contains("\"verdict\":\"violated\"", page, StringComparison.Ordinal);
        Assert.Contains("kill-leader", page, StringComparison.Ordinal);
    }

    [Fact]
    public void Report_names_skipped_parts() =>
        Assert.Contains(
            "| power-all | it takes root |",
            Save(Ops.Write("register/a", "1", 0, 1, revision: 1)),
            StringComparison.Ordinal
        );

    [Theory]
    [InlineData(1, false)]
    [InlineData(30, true)]
    public void Only_a_long_run_has_targets(int minutes, bool hasTargets)
    {
        var end = minutes * TimeSpan.MicrosecondsPerMinute;

        var summary = Save(Ops.Write("register/a", "1", end, end + 1, revision: 1));

        Assert.Equal(hasTargets, summary.Contains("| at least 100 | not reached", StringComparison.Ordinal));
        Assert.Equal(hasTargets, summary.Contains("Target", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData(0, "1", "# ok\n\nThe command passed. The cluster kept", 0)]
    [InlineData(1, "1", "# command failed\n\nThe command failed with exit code 1. The cluster kept", 5)]
    [InlineData(null, "1", "# command failed\n\nThe command was killed at its --timeout.", 5)]
    [InlineData(0, null, "# violated\n\nThe command passed. The cluster broke", 1)]
    [InlineData(1, null, "# violated\n\nThe command failed with exit code 1. The cluster broke", 1)]
    public void Verdict_tells_a_failed_command_from_a_broken_guarantee(int? code, string? read, string start, int exit)
    {
        HistoryRecord[] records =
        [
            Ops.Write("register/a", "1", 1, 2, revision: 1),
            Ops.Read("register/a", read, 3, 4, revision: 1, row: 1),
            new CommandRecord
            {
                Begin = 0,
                End = 9,
                ExitCode = code,
            },
        ];

        Assert.StartsWith(start, Save(records), StringComparison.Ordinal);
        Assert.Equal(exit, Judgement.Of(new RunHistory([.. records, new EndRecord { At = 10 }])).ExitCode);
    }

    [Fact]
    public void Plot_of_latency_merges_equal_requests_and_keeps_an_outlier()
    {
        Save([
            .. Enumerable.Range(0, 100).Select(at => Ops.Write($"register/{at}", "1", at, at + 900)),
            Ops.Write("register/slow", "1", 50, 4_000_050) with
            {
                Outcome = Outcome.Unknown,
            },
        ]);

        var page = File.ReadAllText(Path.Combine(_folder, RunReport.PageName));

        Assert.Contains("\"latencies\":[[0,900,0],[50,4000000,2]]", page, StringComparison.Ordinal);
    }

    [Fact]
    public void Command_that_repeats_a_run_names_its_program()
    {
        var options = new RaftCluster.Chaos.Runs.RunOptions
        {
            Nodes = 3,
            Time = TimeSpan.Zero,
            Seed = 5,
            Faults = "all",
            Folder = _folder,
            Program = "old build/node",
        };

        Assert.EndsWith(" --program 'old build/node'", options.Command, StringComparison.Ordinal);
    }

    private string Save(params HistoryRecord[] records)
    {
        var run = new RunRecord
        {
            At = _at,
            Command = "dotnet run -c Release --project chaos -- run --seed 5",
            Seed = 5,
            Nodes = ["n1"],
            Skipped = new Dictionary<string, string> { ["power-all"] = "it takes root" },
        };
        var history = new RunHistory([
            run,
            .. records,
            Ops.Fault("kill-leader", 5, 9, "n1"),
            new EndRecord { At = 10 },
        ]);
        new RunReport(history, Judgement.Of(history), _folder).Save();
        return File.ReadAllText(Path.Combine(_folder, RunReport.SummaryName));
    }
}
