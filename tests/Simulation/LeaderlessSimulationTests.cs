namespace RaftCluster.Tests.Simulation;

/// <summary>
/// Whole clusters of tables without a leader, under faults and in virtual time. RAFT_SIMULATION_SEED states the first
/// seed, and RAFT_SIMULATION_RUNS how many follow.
/// </summary>
public sealed class LeaderlessSimulationTests(ITestOutputHelper output)
{
    private const int UsualRuns = 6;

    private static int FirstSeed => SimulationProcess.Setting(SimulationProcess.SeedVariable) ?? 1;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Tables_without_a_leader_keep_their_promises()
    {
        var runs = SimulationProcess.Setting(SimulationProcess.RunsVariable) ?? UsualRuns;

        var (code, report) = await SimulationProcess.RunAsync(FirstSeed, runs, Cancellation);

        Assert.True(code == 0, report);
        output.WriteLine(report);
    }

    [Fact]
    public async Task Seed_gives_the_same_trace_alone_and_after_another()
    {
        var seed = FirstSeed + 1;

        var (_, after) = await SimulationProcess.RunAsync(seed - 1, runs: 2, Cancellation);
        var (_, alone) = await SimulationProcess.RunAsync(seed, runs: 1, Cancellation);

        Assert.Equal(TraceOf(after, seed), TraceOf(alone, seed));
        Assert.NotEqual(TraceOf(after, seed), TraceOf(after, seed - 1));
    }

    private static string TraceOf(string report, int seed) => Assert.Single(
        report.Split('\n'), line => line.StartsWith($"seed {seed}: trace", StringComparison.Ordinal)).Split(':')[1];
}
