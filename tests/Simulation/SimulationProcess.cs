using System.Diagnostics;
using System.Runtime.ExceptionServices;
using Microsoft.Extensions.Logging;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Simulation.Features;
using RaftCluster.Tests.Simulation.Sites;

namespace RaftCluster.Tests.Simulation;

/// <summary>
/// Runs seeds in a second process of the tests' program, whose thread pool has one thread. So the product's tasks,
/// channels and cancellations run in one order, and need no scheduler of their own.
/// </summary>
internal static class SimulationProcess
{
    public const string Leaderless = "leaderless";
    public const string Sites = "sites";
    public const string Features = "features";

    private const string KindVariable = "RAFT_SIMULATION_KIND";
    private const string MutantVariable = "RAFTCLUSTER_MUTANT";

    /// <summary>Starts the process, and waits for its end.</summary>
    /// <returns>Its exit code, and its output: a line for each seed, up to the report of a failure.</returns>
    public static async Task<(int Code, string Output)> RunAsync(
        string kind,
        int first,
        int runs,
        CancellationToken cancellation
    )
    {
        FailIfMutantIsUnknown();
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

                // The product sizes limits by the processors, and a seed must repeat on another machine.
                ["DOTNET_PROCESSOR_COUNT"] = "2",

                // Otherwise the compiler and a spinning pool take most of a short run's time.
                ["DOTNET_TieredPGO"] = "0",
                ["DOTNET_TC_CallCountThreshold"] = "1000",
                ["DOTNET_ThreadPool_UnfairSemaphoreSpinLimit"] = "0",
                [KindVariable] = kind,
                [SeedRange.FirstVariable] = $"{first}",
                [SeedRange.CountVariable] = $"{runs}",
            },
        };
        using var process = Process.Start(start)!;
        await using var ending = cancellation.Register(process.Kill);
        var texts = await Task.WhenAll(
            process.StandardOutput.ReadToEndAsync(cancellation),
            process.StandardError.ReadToEndAsync(cancellation)
        );
        await process.WaitForExitAsync(cancellation);
        return (process.ExitCode, string.Concat(texts));
    }

    /// <summary>The work of that process.</summary>
    /// <returns>Its exit code.</returns>
    public static async Task<int> RunHereAsync()
    {
        ThreadPool.GetMaxThreads(out var threads, out _);
        Assert.Equal(1, threads);
#if CHAOS
        Mutant.Begin(Environment.GetEnvironmentVariable(MutantVariable), static () => ProcessTime.Current);
#endif
        var (test, run) = SimulationOf(Environment.GetEnvironmentVariable(KindVariable));
        var (hasFailed, simulated) = (false, TimeSpan.Zero);
        var seeds = Enumerable.Range(SeedRange.First, SeedRange.Count!.Value);
        foreach (var seed in seeds.TakeWhile(_ => !hasFailed))
        {
            var world = new World(seed);
            RandomNumbers.Seeded = world.Random;
            new TaskFailures(
                new FailureLog(world),
                (_, why) => world.Fail(why),
                new ProcessTime(world, TimeSpan.Zero)
            ).UseForProcess();
            var written = await RunCheckingInvariantsAsync(world, run);
            simulated += world.Now;
            Console.WriteLine($"seed {seed}: trace {world.Trace:x16}, {written} writes in {World.Show(world.Now)} s");
            if (world.Violation is { } violation)
            {
                hasFailed = true;
                world.Notes.ForEach(Console.WriteLine);
                Console.WriteLine($"seed {seed} fails {violation}");
                Console.WriteLine($"To repeat it: {CommandThatRepeats(test, seed)}");
            }
        }

        Console.WriteLine(
            $"{simulated.TotalHours:0.00} simulated hours in {Environment.CpuUsage.TotalTime.TotalSeconds:0.0} s of "
                + "processor time"
        );
        return hasFailed ? 1 : 0;
    }

    /// <summary>The seeds would otherwise pass without any mutant, as if it had survived.</summary>
    private static void FailIfMutantIsUnknown()
    {
        var name = Environment.GetEnvironmentVariable(MutantVariable);
        if (string.IsNullOrEmpty(name))
        {
            return;
        }

#if CHAOS
        if (!Mutant.All.Contains(name))
        {
            Assert.Fail($"{MutantVariable} names '{name}', but the mutants are: {string.Join(", ", Mutant.All)}");
        }
#else
        Assert.Fail($"{MutantVariable} names '{name}', but only a build with '-c Chaos' has mutants");
#endif
    }

    private static string CommandThatRepeats(string test, int seed)
    {
        var mutant = Environment.GetEnvironmentVariable(MutantVariable) is { } name ? $"{MutantVariable}={name} " : "";
        return $"{mutant}{SeedRange.FirstVariable}={seed} {SeedRange.CountVariable}=1 "
            + $"'{Environment.ProcessPath}' -method '*.{test}'";
    }

    /// <summary>A node exits as soon as an invariant breaks, so no handler of the product may hide that here.</summary>
    private static async Task<int> RunCheckingInvariantsAsync(World world, Func<World, Task<int>> run)
    {
        AppDomain.CurrentDomain.FirstChanceException += FailIfBroken;
        try
        {
            return await run(world);
        }
        finally
        {
            AppDomain.CurrentDomain.FirstChanceException -= FailIfBroken;
        }

        void FailIfBroken(object? sender, FirstChanceExceptionEventArgs thrown)
        {
            if (thrown.Exception is InvariantException broken && !Invariant.IsTolerated)
            {
                world.Fail($"{broken.Message}\n{Environment.StackTrace}");
            }
        }
    }

    private static (string Test, Func<World, Task<int>> Run) SimulationOf(string? kind) =>
        kind switch
        {
            Sites => (nameof(ClusterSimulationTests.Sites_and_subscriptions_keep_their_promises), SitesRun.RunAsync),
            Features => (nameof(ClusterSimulationTests.Leases_and_documents_keep_their_promises), FeaturesRun.RunAsync),
            _ => (nameof(ClusterSimulationTests.Tables_without_a_leader_keep_their_promises), LeaderlessRun.RunAsync),
        };

    /// <summary>No fault may make a background task fail.</summary>
    private sealed class FailureLog(World world) : ILogger
    {
        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(
            LogLevel logLevel,
            EventId eventId,
            TState state,
            Exception? exception,
            Func<TState, Exception?, string> formatter
        ) => world.Fail($"{formatter(state, exception)}: {exception}");
    }
}
