using System.CommandLine;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.Runs;
using Spectre.Console;

namespace RaftCluster.Chaos.Sites;

/// <summary><c>sites</c>: several clusters share tables under faults.</summary>
internal static class SitesCommand
{
    private const int RoundsOfMutant = 5;

    private static readonly string[] _mutants =
    [
        "forward-as-own", "claim-to-have-seen-all", "time-without-step", "forget-deletes-early", "drop-the-loser", "ignore-the-position",
        "split-a-transaction", "break-ties-by-arrival", "sum-as-a-value", "keep-the-old-site-id",
    ];

    /// <summary>Makes it.</summary>
    public static Command Create()
    {
        var clusters = new Option<int>("--clusters") { Description = "How many sites. With two, none is lost.", DefaultValueFactory = _ => 3 };
        clusters.AcceptOnlyFromAmong("2", "3", "4", "5", "6", "7", "8");
        var nodes = new Option<int>("--nodes") { Description = "How many nodes each has. With one, there are no faults inside.", DefaultValueFactory = _ => 3 };
        nodes.AcceptOnlyFromAmong("1", "3", "5");
        var time = Checked("--time", "How long faults are put in: 90s, 10m, 1h.", "1m", static text => RunCommand.Time(text) is null ? "is no time from 10s to 24h" : null);
        var faults = Checked(
            "--faults",
            "The faults inside each cluster: names with commas between, all, or none.",
            "all",
            static text => FaultList.Parse(text, out var unknown) is not null && unknown is null ? null : "has a name that is no fault; 'list' shows them all");
        var mutants = Checked(
            "--mutants",
            "Runs nodes that are wrong on purpose (dotnet build src/Node -c Chaos), each until it is caught: names with commas between, all, or none.",
            "none",
            static text => MutantsOf(text).All(_mutants.Contains) ? null : $"has a name that is no mutant; they are {string.Join(", ", _mutants)}");
        var seed = new Option<int>("--seed") { Description = "Decides the faults and what the clients do.", DefaultValueFactory = _ => 1 };
        var folder = new Option<string?>("--folder") { Description = "Gets a new folder for each run, which stays unless all was well." };
        var program = new Option<string?>("--program") { Description = "The node's program, when it is not this working copy's." };
        var command = new Command("sites", "Has clusters share tables under faults inside and between them, then restores one and loses one.")
        {
            clusters, nodes, time, faults, mutants, seed, folder, program,
        };
        command.SetAction((parsed, stop) => RunAsync(
            new RunOptions
            {
                Nodes = parsed.GetValue(nodes),
                Time = RunCommand.Time(parsed.GetValue(time)!)!.Value,
                Seed = parsed.GetValue(seed),
                Faults = parsed.GetValue(nodes) == 1 ? "none" : parsed.GetValue(faults)!,
                Folder = Path.GetFullPath(parsed.GetValue(folder) ?? Path.GetTempPath()),
                Program = parsed.GetValue(program),
            },
            parsed.GetValue(clusters),
            MutantsOf(parsed.GetValue(mutants)!),
            stop));
        return command;
    }

    private static string[] MutantsOf(string names) => names switch { "all" => _mutants, "none" => [], _ => names.Split(',', StringSplitOptions.TrimEntries) };

    private static Option<string> Checked(string name, string description, string fallback, Func<string, string?> refuse)
    {
        var option = new Option<string>(name) { Description = description, DefaultValueFactory = _ => fallback };
        option.Validators.Add(result =>
        {
            if (result.Tokens is [var token] && refuse(token.Value) is { } why)
            {
                result.AddError($"{name} '{token.Value}' {why}.");
            }
        });
        return option;
    }

    private static async Task<int> RunAsync(RunOptions options, int clusters, string[] mutants, CancellationToken stop)
    {
        var console = Terminal.Open();
        try
        {
            var (machine, isWell) = (await Machine.ProbeAsync(), true);
            options = options with { Program = NodeProgram.Find(options.Program, mutants.Length > 0 ? "Chaos" : null).Path };
            foreach (var mutant in mutants)
            {
                Violation? caught = null;
                for (var round = 0; caught is null && round < RoundsOfMutant; round++)
                {
                    caught = await JudgeAsync(console, machine, options with { Mutant = mutant, Seed = options.Seed + round }, clusters, stop);
                }

                console.WriteLine($"mutant {mutant}: {(caught is null ? "NOT caught" : $"caught by {caught.Promise}")}");
                isWell &= caught is not null;
            }

            isWell &= mutants.Length > 0 || await JudgeAsync(console, machine, options, clusters, stop) is null;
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
    private static async Task<Violation?> JudgeAsync(IAnsiConsole console, Machine machine, RunOptions options, int clusters, CancellationToken stop)
    {
        options = options with { Folder = Path.Combine(options.Folder, $"raftcluster-chaos-sites-{Environment.ProcessId}") };
        console.WriteLine($"{clusters} sites, nodes in each: {options.Nodes}, seed {options.Seed}, in {options.Folder}");
        var faults = FaultList.Parse(options.Faults, out _).ToLookup(fault => RunSuite.WhyNot(fault, machine, options));
        foreach (var skipped in faults.Where(static same => same.Key is not null))
        {
            console.WriteLine($"skipped {string.Join(", ", skipped.Select(static fault => fault.Name))}: {skipped.Key}");
        }

        if (machine.WhyNoShim is { } noSkew)
        {
            console.WriteLine($"skipped the skew of clocks: {noSkew}");
        }

        IReadOnlyList<Violation> broken;
        await using (var run = new SitesRun(console, options, stop))
        {
            broken = await run.RunAsync(clusters, [.. faults[null]], skewsClocks: machine.WhyNoShim is null);
        }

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
