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
/// channels and cancellations run in one order, and need no scheduler of their own. The process enters through
/// <see cref="StartupHook"/>.
/// </summary>
internal static class SimulationProcess
{
    public const string Leaderless = "leaderless";
    public const string Sites = "sites";
    public const string Restarts = "restarts";
    public const string NewerDisk = "newer-disk";
    public const string Failovers = "failovers";
    public const string Features = "features";

    private const string KindVariable = "RAFT_SIMULATION_KIND";
    private const string MutantVariable = "RAFTCLUSTER_MUTANT";
    private const string RepeatLabel = "To repeat it:";

    /// <summary>
    /// How long the process may print nothing; a seed takes seconds. It is below the limit of a test, at which the test
    /// runner discards the report.
    /// </summary>
    private static readonly TimeSpan _maxSilence = TimeSpan.FromMilliseconds(FactAttribute.Limit) / 2;

    private static string ProgramPath =>
        Path.Combine(AppContext.BaseDirectory, typeof(SimulationProcess).Assembly.GetName().Name!);

    /// <summary>Starts the process, and waits for its end. Kills it if it hangs, or if the test is cancelled.</summary>
    /// <returns>Its exit code, and its output: a line for each seed, up to the report of a failure.</returns>
    public static async Task<(int Code, string Output)> RunAsync(
        string kind,
        int first,
        int runs,
        CancellationToken cancellation
    )
    {
        FailIfMutantIsUnknown();
        var start = new ProcessStartInfo("dotnet", [typeof(SimulationProcess).Assembly.Location])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            Environment =
            {
                ["DOTNET_STARTUP_HOOKS"] = typeof(SimulationProcess).Assembly.Location,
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
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        await using var ending = stop.Token.Register(process.Kill);

        // The reads end with the process. Cancelling them would lose what it has printed.
        var errors = process.StandardError.ReadToEndAsync(CancellationToken.None);
        List<string> lines = [];
        stop.CancelAfter(_maxSilence);
        while (await process.StandardOutput.ReadLineAsync(CancellationToken.None) is { } line)
        {
            lines.Add(line);
            stop.CancelAfter(_maxSilence);
        }

        lines.Add(await errors);
        await process.WaitForExitAsync(CancellationToken.None);
        var hasReportedFailure = lines.Exists(text => text.StartsWith(RepeatLabel, StringComparison.Ordinal));
        if (process.ExitCode != 0 && !hasReportedFailure)
        {
            // The seeds run in order, and each prints its trace when it ends.
            var finished = lines.Count(text => text.Contains(": trace ", StringComparison.Ordinal));
            var seed = first + Math.Min(finished, runs - 1);
            lines.Add(
                stop.IsCancellationRequested
                    ? $"seed {seed} did not end, so its process was killed"
                    : $"seed {seed} was running when its process died with exit code {process.ExitCode}"
            );
            lines.Add($"{RepeatLabel} {CommandThatRepeats(SimulationOf(kind).Test, seed)}");
        }

        return (process.ExitCode, string.Join('\n', lines));
    }

    /// <summary>The work of that process.</summary>
    /// <returns>Its exit code.</returns>
    public static async Task<int> RunHereAsync()
    {
        ThreadPool.GetMaxThreads(out var threads, out _);
        Assert.Equal(1, threads);
        new Thread(ExitWithParent) { IsBackground = true }.Start();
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
                Console.WriteLine($"{RepeatLabel} {CommandThatRepeats(test, seed)}");
            }
        }

        Console.WriteLine(
            $"{simulated.TotalHours:0.00} simulated hours in {Environment.CpuUsage.TotalTime.TotalSeconds:0.0} s of "
                + "processor time"
        );
        return hasFailed ? 1 : 0;
    }

    /// <summary>The tests' process holds the input open, and writes nothing. So the input ends when it dies.</summary>
    private static void ExitWithParent()
    {
        using var input = Console.OpenStandardInput();
        _ = input.ReadByte();
        Environment.Exit(1);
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
            + $"'{ProgramPath}' -method '*.{test}'";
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
            if (thrown.Exception is InvariantException broken)
            {
                world.Fail($"{broken.Message}\n{Environment.StackTrace}");
            }
        }
    }

    private static (string Test, Func<World, Task<int>> Run) SimulationOf(string? kind) =>
        kind switch
        {
            Sites => (nameof(ClusterSimulationTests.Sites_and_subscriptions_keep_their_promises), SitesRun.RunAsync),
            Restarts => (nameof(ClusterSimulationTests.Restarts_of_a_site_leave_nothing_behind), RestartsRun.RunAsync),
            Failovers => (nameof(ClusterSimulationTests.Sites_fail_over_and_back_under_faults), FailoverRun.RunAsync),
            NewerDisk => (
                nameof(ClusterSimulationTests.Newer_disk_of_a_site_keeps_its_unsent_writes),
                NewerDiskRun.RunAsync
            ),
            Features => (nameof(ClusterSimulationTests.Leases_and_documents_keep_their_promises), FeaturesRun.RunAsync),
            _ => (nameof(ClusterSimulationTests.Tables_without_a_leader_keep_their_promises), LeaderlessRun.RunAsync),
        };

    /// <summary>No fault may cause an internal error, in a request or in the background.</summary>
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
