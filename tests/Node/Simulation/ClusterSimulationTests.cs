using RaftCluster.Tests.Simulation.Sites;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// Whole clusters under faults, in virtual time. RAFT_SIMULATION_SEED states the first seed, and RAFT_SIMULATION_RUNS
/// how many follow.
/// </summary>
public sealed class ClusterSimulationTests(ITestOutputHelper output)
{
    private const int UsualRuns = 2;

    private static int FirstSeed => SeedRange.First;

    private static int Runs => SeedRange.Count ?? UsualRuns;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Tables_without_a_leader_keep_their_promises() =>
        Assert.Matches("[1-9][0-9]* writes", await RunTwiceAsync(SimulationProcess.Leaderless));

    [Fact]
    public async Task Leases_and_documents_keep_their_promises()
    {
        var report = await RunTwiceAsync(SimulationProcess.Features);

        Assert.Matches("[1-9][0-9]* leases expired, [1-9][0-9]* locks granted", report);
        Assert.Matches("[1-9][0-9]* folds", report);
    }

    [Fact]
    public async Task Sites_and_subscriptions_keep_their_promises()
    {
        var report = await RunTwiceAsync(SimulationProcess.Sites);

        Assert.Matches("[1-9][0-9]* deltas", report);
        Assert.Matches("[1-9][0-9]* reads after a move", report);

        // A single seed may have too few unfinished events for that.
        if (Runs > 1)
        {
            Assert.Matches("[1-9][0-9]* settles left progress as deltas", report);
        }
    }

    [Fact, Essential]
    public async Task Restarts_of_a_site_leave_nothing_behind() =>
        Assert.Matches(
            "[1-9][0-9]* writes",
            await RunAsync(SimulationProcess.Restarts, FirstSeed, SeedRange.Count ?? 1)
        );

    [Fact, Long]
    public async Task Sites_fail_over_and_back_under_faults() =>
        Assert.Matches(
            "[1-9][0-9]* writes",
            await RunAsync(SimulationProcess.Failovers, FirstSeed, SeedRange.Count ?? 8)
        );

    [Fact, Essential]
    public async Task Newer_disk_of_a_site_keeps_its_unsent_writes() =>
        Assert.Matches(
            "[1-9][0-9]* writes",
            await RunAsync(SimulationProcess.NewerDisk, FirstSeed, SeedRange.Count ?? NewerDiskRun.Variants)
        );

    private static string TraceOf(string report, int seed) =>
        Assert
            .Single(report.Split('\n'), line => line.StartsWith($"seed {seed}: trace", StringComparison.Ordinal))
            .Split(':')[1];

    /// <summary>Runs the seeds, and then the last one alone, which must give the same trace.</summary>
    /// <returns>The report of all seeds.</returns>
    private async Task<string> RunTwiceAsync(string kind)
    {
        var last = FirstSeed + Runs - 1;

        var all = await RunAsync(kind, FirstSeed, Runs);
        var alone = await RunAsync(kind, last, runs: 1);

        Assert.Equal(TraceOf(all, last), TraceOf(alone, last));
        return all;
    }

    private async Task<string> RunAsync(string kind, int first, int runs)
    {
        var (code, report) = await SimulationProcess.RunAsync(kind, first, runs, Cancellation);

        Assert.True(code == 0, report);
        output.WriteLine(report);
        return report;
    }
}
