using System.CommandLine;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using Spectre.Console;

namespace RaftCluster.Chaos.Flood;

/// <summary>
/// The command <c>chaos flood</c>, which overloads nodes that have little memory with everything that a client can open
/// many times.
/// </summary>
internal static class FloodCommand
{
    /// <summary>Creates it.</summary>
    public static Command Create()
    {
        var cases = new Option<string[]>("--case") { Description = "Runs only this case; may be repeated." };
        cases.AcceptOnlyFromAmong([.. FloodCases.All.Select(static one => one.Name)]);
        var isShort = new Option<bool>("--short") { Description = "Runs the cases only together." };
        const string OfNodes = "Sets the node option of the same name, for a machine with few CPUs.";
        var timeout = new Option<string?>("--election-timeout") { Description = OfNodes };
        var wait = new Option<string?>("--wait") { Description = OfNodes };
        var folder = new Option<string?>("--folder")
        {
            Description = "Where to create the run's directory, which is deleted if the run passes.",
        };
        var program = new Option<string?>("--program")
        {
            Description = "The path of the node executable. Default: this checkout's build.",
        };
        var command = new Command("flood", "Floods three nodes of 512 MiB with all that a client can multiply.")
        {
            cases,
            isShort,
            timeout,
            wait,
            folder,
            program,
        };
        command.SetAction(
            (parsed, stop) =>
            {
                var names = parsed.GetValue(cases) ?? [];
                var root = Path.GetFullPath(parsed.GetValue(folder) ?? Path.GetTempPath());
                return RunAsync(
                    new FloodOptions(
                        [.. FloodCases.All.Where(one => names.Length == 0 || names.Contains(one.Name))],
                        parsed.GetValue(isShort),
                        [.. PassOn(parsed, timeout), .. PassOn(parsed, wait)],
                        Path.Combine(root, $"raftcluster-chaos-flood-{Environment.ProcessId}"),
                        parsed.GetValue(program)
                    ),
                    stop
                );
            }
        );
        return command;
    }

    private static string[] PassOn(ParseResult parsed, Option<string?> option) =>
        parsed.GetValue(option) is { } value ? [option.Name, value] : [];

    private static async Task<int> RunAsync(FloodOptions options, CancellationToken stop)
    {
        var console = Terminal.Open();
        if (MemoryGroup.WhyNot() is { } why)
        {
            console.WriteLine($"skipped: {why}");
            return Verdicts.Skipped;
        }

        try
        {
            var verdict = await JudgeAsync(console, options, stop);
            if (verdict == Verdicts.Ok)
            {
                Directory.Delete(options.Folder, recursive: true);
            }

            return verdict;
        }
        catch (HarnessException unable)
        {
            console.WriteLine($"unknown: {unable.Message}; the nodes' output is in {options.Folder}");
            return Verdicts.Unknown;
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return Verdicts.Interrupted;
        }
    }

    private static async Task<int> JudgeAsync(IAnsiConsole console, FloodOptions options, CancellationToken stop)
    {
        await using var cluster = new FloodCluster(options, stop);
        await cluster.StartAsync(NodeProgram.Find(options.Program));
        var run = new FloodRun(console, cluster, stop);
        await run.RunAsync(options);
        foreach (var line in run.Violations.Concat(run.Unjudged))
        {
            console.WriteLine($"  {line}");
        }

        if (run.Violations.Count + run.Unjudged.Count == 0)
        {
            console.WriteLine("ok");
            return Verdicts.Ok;
        }

        var isViolated = run.Violations.Count > 0;
        console.WriteLine($"{(isViolated ? "violated" : "unknown")}; the nodes' output is in {options.Folder}");
        return isViolated ? Verdicts.Violated : Verdicts.Unknown;
    }
}

/// <summary>The options of <c>chaos flood</c>.</summary>
/// <param name="Cases">The floods to run.</param>
/// <param name="IsShort">Whether the cases run only together.</param>
/// <param name="NodeOptions">More options for the nodes.</param>
/// <param name="Folder">Where the nodes' data and output go.</param>
/// <param name="Program">The node's program; null for this working copy's.</param>
internal sealed record FloodOptions(
    IReadOnlyList<FloodCase> Cases,
    bool IsShort,
    string[] NodeOptions,
    string Folder,
    string? Program
);
