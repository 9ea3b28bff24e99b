using System.Diagnostics;
using System.Globalization;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// Runs seeds in a second process of the tests' program, whose thread pool has one thread. So the product's tasks,
/// channels and cancellations run in one order, and need no scheduler of their own.
/// </summary>
internal static class SimulationProcess
{
    public const string SeedVariable = "RAFT_SIMULATION_SEED";
    public const string RunsVariable = "RAFT_SIMULATION_RUNS";

    private const int MaxFailures = 5;

    /// <summary>Starts the process, and waits for its end.</summary>
    /// <returns>Its exit code, and its output: a line for each seed, and a report for each failure.</returns>
    public static async Task<(int Code, string Output)> RunAsync(int first, int runs, CancellationToken cancellation)
    {
        var assembly = typeof(SimulationProcess).Assembly;
        var start = new ProcessStartInfo(Path.Combine(AppContext.BaseDirectory, assembly.GetName().Name!))
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment =
            {
                ["DOTNET_STARTUP_HOOKS"] = assembly.Location,
                ["DOTNET_ThreadPool_ForceMinWorkerThreads"] = "1",
                ["DOTNET_ThreadPool_ForceMaxWorkerThreads"] = "1",
                [SeedVariable] = $"{first}",
                [RunsVariable] = $"{runs}",
            },
        };
        using var process = Process.Start(start)!;
        await using var ending = cancellation.Register(process.Kill);
        var texts = await Task.WhenAll(
            process.StandardOutput.ReadToEndAsync(cancellation), process.StandardError.ReadToEndAsync(cancellation));
        await process.WaitForExitAsync(cancellation);
        return (process.ExitCode, string.Concat(texts));
    }

    public static int? Setting(string name) =>
        Environment.GetEnvironmentVariable(name) is { } text ? int.Parse(text, CultureInfo.InvariantCulture) : null;

    /// <summary>The work of that process.</summary>
    /// <returns>Its exit code.</returns>
    public static async Task<int> RunHereAsync()
    {
        ThreadPool.GetMaxThreads(out var threads, out _);
        Assert.Equal(1, threads);
        var (failures, simulated) = (0, TimeSpan.Zero);
        var seeds = Enumerable.Range(Setting(SeedVariable)!.Value, Setting(RunsVariable)!.Value);
        foreach (var seed in seeds.TakeWhile(_ => failures < MaxFailures))
        {
            var (world, written) = await LeaderlessRun.RunAsync(seed);
            simulated += world.Now;
            Console.WriteLine($"seed {seed}: trace {world.Trace:x16}, {written} writes in {World.Show(world.Now)} s");
            if (world.Violation is { } violation)
            {
                failures++;
                world.Notes.ForEach(Console.WriteLine);
                Console.WriteLine($"seed {seed} fails {violation}");
                Console.WriteLine(
                    $"To repeat it: {SeedVariable}={seed} {RunsVariable}=1 tests/bin/Release/net10.0/RaftCluster.Tests "
                    + $"-method '*.{nameof(LeaderlessSimulationTests.Tables_without_a_leader_keep_their_promises)}'");
            }
        }

        Console.WriteLine(
            $"{simulated.TotalHours:0.00} simulated hours in {Environment.CpuUsage.TotalTime.TotalSeconds:0.0} s of "
            + "processor time");
        return failures == 0 ? 0 : 1;
    }
}
