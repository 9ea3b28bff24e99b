using System.CommandLine;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Network;
using Spectre.Console;

namespace RaftCluster.Chaos.Runs;

/// <summary>The parameters of one run of a <see cref="JudgedCommand"/>.</summary>
/// <param name="Console">Where it reports.</param>
/// <param name="Parsed">The command line, for the command's own options.</param>
/// <param name="Machine">What this machine can do.</param>
/// <param name="Options">The run, with a folder of its own.</param>
/// <param name="Faults">The faults that were requested and can be injected here.</param>
internal sealed record JudgedRun(
    IAnsiConsole Console,
    ParseResult Parsed,
    Machine Machine,
    RunOptions Options,
    IReadOnlyList<Fault> Faults
);

/// <summary>
/// A command that runs one feature under faults, or tries that feature's mutants until each is caught.
/// </summary>
/// <param name="name">The command.</param>
/// <param name="knownMutants">The feature's mutants.</param>
/// <param name="judge">Does one run, and tells the violations.</param>
internal sealed class JudgedCommand(
    string name,
    string[] knownMutants,
    Func<JudgedRun, CancellationToken, Task<IReadOnlyList<Violation>>> judge
)
{
    private const int RoundsOfMutant = 5;

    /// <summary>The default of <c>--faults</c>.</summary>
    public string DefaultFaults { get; init; } = "all";

    /// <summary>Whether it injects its own faults, and so has no options for them.</summary>
    public bool HasFixedFaults { get; init; }

    /// <summary>Returns why this machine can't run the command, or null if it can.</summary>
    public Func<string?> SkipReason { get; init; } = static () => null;

    /// <summary>Makes it, with the options that all such commands have.</summary>
    public Command Create(string description)
    {
        var nodes = new Option<int>("--nodes")
        {
            Description = "How many nodes a cluster has. With one, there are no faults inside.",
            DefaultValueFactory = _ => 3,
        };
        nodes.AcceptOnlyFromAmong("1", "3", "5");
        var time = Checked(
            "--time",
            "How long faults are injected: 90s, 10m, 1h.",
            "1m",
            static text => RunCommand.Time(text) is null ? "is not a duration from 10s to 24h" : null
        );
        var faults = Checked(
            "--faults",
            "The faults inside a cluster: comma-separated names, all, or none.",
            DefaultFaults,
            static text =>
                FaultList.Parse(text, out var unknown) is not null && unknown is null
                    ? null
                    : "names an unknown fault; 'list' shows them all"
        );
        var mutants = Checked(
            "--mutants",
            "Runs nodes with deliberate bugs (dotnet build src/Node -c Chaos), each until it is caught: "
                + "comma-separated names, all, or none.",
            "none",
            text =>
                MutantsOf(text).All(knownMutants.Contains)
                    ? null
                    : $"names an unknown mutant; the valid names are {string.Join(", ", knownMutants)}"
        );
        var seed = new Option<int>("--seed")
        {
            Description = "The random seed for the faults and the workload.",
            DefaultValueFactory = _ => 1,
        };
        var folder = new Option<string?>("--folder")
        {
            Description = "Where to create each run's directory, which is deleted if the run passes.",
        };
        var program = new Option<string?>("--program")
        {
            Description = "The path of the node executable. Default: this checkout's build.",
        };
        var links = Distance.Option();
        var command = new Command(name, description) { nodes, time, faults, links, mutants, seed, folder, program };
        foreach (var option in (Option[])[time, faults, links, mutants])
        {
            option.Hidden = HasFixedFaults;
            option.Validators.Add(result =>
            {
                if (HasFixedFaults && !result.Implicit)
                {
                    result.AddError($"{option.Name} does not apply to '{name}'.");
                }
            });
        }

        command.SetAction(
            (parsed, stop) =>
                RunAsync(
                    parsed,
                    new RunOptions
                    {
                        Nodes = parsed.GetValue(nodes),
                        Time = RunCommand.Time(parsed.GetValue(time)!)!.Value,
                        Seed = parsed.GetValue(seed),
                        Faults = parsed.GetValue(nodes) == 1 ? "none" : parsed.GetValue(faults)!,
                        Links = parsed.GetRequiredValue(links),
                        Folder = Path.Combine(
                            Path.GetFullPath(parsed.GetValue(folder) ?? Path.GetTempPath()),
                            $"raftcluster-chaos-{name}-{Environment.ProcessId}"
                        ),
                        Program = parsed.GetValue(program),
                    },
                    MutantsOf(parsed.GetValue(mutants)!),
                    stop
                )
        );
        return command;
    }

    private static Option<string> Checked(
        string flag,
        string description,
        string fallback,
        Func<string, string?> refuse
    )
    {
        var option = new Option<string>(flag) { Description = description, DefaultValueFactory = _ => fallback };
        option.Validators.Add(result =>
        {
            if (result.Tokens is [var token] && refuse(token.Value) is { } why)
            {
                result.AddError($"{flag} '{token.Value}' {why}.");
            }
        });
        return option;
    }

    private string[] MutantsOf(string names) =>
        names switch
        {
            "all" => knownMutants,
            "none" => [],
            _ => names.Split(',', StringSplitOptions.TrimEntries),
        };

    private async Task<int> RunAsync(ParseResult parsed, RunOptions options, string[] mutants, CancellationToken stop)
    {
        var console = Terminal.Open();
        if (SkipReason() is { } reason)
        {
            console.WriteLine($"skipped: {reason}");
            return Verdicts.Skipped;
        }

        try
        {
            options = options with
            {
                Program = NodeProgram.Find(options.Program, mutants.Length > 0 ? "Chaos" : null).Path,
            };
            var run = new JudgedRun(console, parsed, await Machine.ProbeAsync(), options, []);
            var isWell = mutants.Length > 0 || await JudgeAsync(run, stop) is null;
            foreach (var mutant in mutants)
            {
                Violation? caught = null;
                for (var round = 0; caught is null && round < RoundsOfMutant; round++)
                {
                    var wrong = options with { Mutant = mutant, Seed = options.Seed + round };
                    caught = await JudgeAsync(run with { Options = wrong }, stop);
                }

                console.WriteLine(
                    $"mutant {mutant}: {(caught is null ? "NOT caught" : $"caught by {caught.Promise}")}"
                );
                isWell &= caught is not null;
            }

            console.MarkupLine(isWell ? "verdict: [green]ok[/]" : "verdict: [red]violated[/]");
            return isWell ? Verdicts.Ok : Verdicts.Violated;
        }
        catch (Exception unable) when (unable is HarnessException or IOException or UnauthorizedAccessException)
        {
            console.MarkupLineInterpolated($"[red]unknown[/]: {unable.Message}");
            return Verdicts.Unknown;
        }
        catch (OperationCanceledException) when (stop.IsCancellationRequested)
        {
            return Verdicts.Interrupted;
        }
    }

    /// <returns>The first violation; null for none.</returns>
    private async Task<Violation?> JudgeAsync(JudgedRun run, CancellationToken stop)
    {
        var (console, options) = (run.Console, run.Options);
        console.WriteLine($"{name}, nodes in a cluster: {options.Nodes}, seed {options.Seed}, in {options.Folder}");
        var faults = FaultList
            .Parse(options.Faults, out _)
            .ToLookup(fault => RunSuite.WhyNot(fault, run.Machine, options));
        foreach (var skipped in faults.Where(static same => same.Key is not null))
        {
            console.WriteLine(
                $"skipped {string.Join(", ", skipped.Select(static fault => fault.Name))}: {skipped.Key}"
            );
        }

        _ = Directory.CreateDirectory(options.Folder);
        var broken = await judge(run with { Faults = [.. faults[null]] }, stop);
        foreach (var same in broken.GroupBy(static violation => violation.Promise))
        {
            console.WriteLine($"  {same.First()} ({same.Count()} of this kind)");
        }

        if (broken.Count == 0 || options.Mutant is not null)
        {
            Directory.Delete(options.Folder, recursive: true);
        }

        return broken.Count > 0 ? broken[0] : null;
    }
}
