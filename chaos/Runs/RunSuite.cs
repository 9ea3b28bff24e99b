using System.Globalization;
using RaftCluster.Chaos.Applications;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Network;
using RaftCluster.Chaos.Report;
using RaftCluster.Chaos.Soak;
using Spectre.Console;

namespace RaftCluster.Chaos.Runs;

/// <summary>Executes a chaos run, from its options to its verdict.</summary>
internal static class RunSuite
{
    /// <summary>Runs it.</summary>
    /// <returns>One of <see cref="Verdicts"/>.</returns>
    public static async Task<int> RunAsync(
        RunOptions options,
        IReadOnlyList<PlannedFault>? scenario,
        IReadOnlyList<Fault> asked,
        CancellationToken stop
    )
    {
        var console = Terminal.Open();

        // A table that is redrawn in place would overwrite the command's output.
        console.Profile.Capabilities.Interactive &= options.Application is null;
        try
        {
            var machine = await Machine.ProbeAsync(
                Path.Combine(options.Folder, "probe"),
                disks: asked.Any(fault => fault.NeedsDisks),
                namespaces: options.Network == NetworkKind.Namespaces
            );
            if (options.Network == NetworkKind.Namespaces && machine.WhyNoNamespaces is { } whyNot)
            {
                console.MarkupLineInterpolated($"[yellow]skipped[/]: --network namespaces: {whyNot}");
                return Verdicts.Skipped;
            }

            var judged = await JudgeAsync(console, machine, options, scenario, asked, stop);
            return stop.IsCancellationRequested && judged.Violations.Count == 0
                ? Verdicts.Interrupted
                : judged.ExitCode;
        }
        catch (HarnessException wrong) when (wrong.IsUsage)
        {
            await Console.Error.WriteLineAsync(wrong.Message, CancellationToken.None);
            return Verdicts.Usage;
        }
        catch (Exception unable) when (unable is HarnessException or IOException or UnauthorizedAccessException)
        {
            console.MarkupLineInterpolated($"[red]unknown[/]: {unable.Message}");
            return Verdicts.Unknown;
        }
    }

    /// <summary>Executes the run, reports it, and checks its history.</summary>
    /// <exception cref="HarnessException">The cluster did not even start.</exception>
    public static async Task<Judgement> JudgeAsync(
        IAnsiConsole console,
        Machine machine,
        RunOptions options,
        IReadOnlyList<PlannedFault>? scenario,
        IReadOnlyList<Fault> asked,
        CancellationToken stop
    )
    {
        Directory.CreateDirectory(options.Folder);
        var skipped = asked
            .Select(fault => (fault.Name, WhyNot: WhyNot(fault, machine, options)))
            .Where(each => each.WhyNot is not null)
            .ToDictionary(each => each.Name, each => each.WhyNot!);
        var faults = asked.Where(fault => !skipped.ContainsKey(fault.Name)).ToList();
        Announce(console, options, faults, skipped);
        var program = NodeProgram.Find(options.Program) with { Launcher = options.Soak?.Launcher ?? [] };
        var record = new RunRecord
        {
            At = DateTimeOffset.UtcNow,
            Command = options.Command,
            Seed = options.Seed,
            Nodes =
            [
                .. Enumerable
                    .Range(
                        1,
                        options.Nodes + options.Replicas + (faults.Any(fault => fault is MembershipFault) ? 1 : 0)
                    )
                    .Select(number => $"n{number}"),
            ],
            Skipped = skipped,
            Placed = options.Placed ? true : null,
            Indexes = options.Indexes ? true : null,
        };
        var plan =
            scenario?.Where(planned => faults.Contains(planned.Fault)).ToList()
            ?? Schedule.Of(faults, options.Time, new Random(options.Seed), options.Cycles);
        using var application = options.Application is null ? null : new ApplicationRun(options, stop);
        Journal journal;
        await using (
            var run = await ChaosRun.CreateAsync(options, record, faults, program, application?.FaultsEnd ?? stop)
        )
        {
            journal = run.Journal;
            console.WriteLine(
                $"consoles: {string.Join(' ', run.Group.Nodes.Select(node => $"{node.Http}ui"))}; "
                    + $"for Prometheus: {Path.Combine(options.Folder, Onlookers.TargetsName)}"
            );
            await LiveView.ShowAsync(
                console,
                run,
                application?.RunAsync(run, plan)
                    ?? run.RunAsync(
                        options.Soak is null
                            ? () =>
                                Task.WhenAll(
                                    run.Injector.RunAsync(plan, options.Time),
                                    run.Context.HoldAsync(options.Time)
                                )
                            : new SoakRun(run, options, faults).RunAsync
                    )
            );
        }

        // Reading a soak test's history back would double the memory.
        return Conclude(console, options.Folder, options.Soak is null ? null : journal.Records);
    }

    /// <summary>Why a fault can't be injected into a run; null when it can.</summary>
    public static string? WhyNot(Fault fault, Machine machine, RunOptions options) =>
        fault.WhyNot(machine)
        ?? fault.WhyNotIn(options.Network)
        ?? (fault.NeedsPlacedTables && !options.Placed ? "it takes --placed" : null)
        ?? (fault.NeedsReplicas && options.Replicas == 0 ? "it takes --replicas" : null)
        ?? (options.Nodes < fault.LeastNodes ? $"it takes {fault.LeastNodes} nodes" : null);

    /// <summary>Checks the history in a folder again.</summary>
    /// <returns>One of <see cref="Verdicts"/>.</returns>
    public static int Check(string folder)
    {
        var console = Terminal.Open();
        try
        {
            return Conclude(console, folder).ExitCode;
        }
        catch (Exception unable) when (unable is HarnessException or IOException or UnauthorizedAccessException)
        {
            console.MarkupLineInterpolated($"[red]unknown[/]: {unable.Message}");
            return Verdicts.Unknown;
        }
    }

    private static Judgement Conclude(IAnsiConsole console, string folder, IReadOnlyList<HistoryRecord>? records = null)
    {
        var history = new RunHistory(records ?? Journal.Read(Path.Combine(folder, ChaosRun.HistoryName)));
        var judged = Judgement.Of(history);
        var report = new RunReport(history, judged, folder);
        report.Save();
        console.WriteLine();
        console.Write(
            Markup.FromInterpolated($"verdict: [{(judged.Verdict == "ok" ? "green" : "red")}]{judged.Verdict}[/]")
        );
        console.WriteLine($". {report.Headline}");
        console.WriteLine(report.Totals);
        foreach (var part in new[] { report.Checks, report.Figures }.Where(part => part.Rows.Count > 0))
        {
            var table = new Table().Border(TableBorder.Rounded).AddColumns(part.Columns);
            foreach (var row in part.Rows)
            {
                table.AddRow(Array.ConvertAll(row, Markup.Escape));
            }

            console.Write(table);
        }

        foreach (var violation in report.Violations.Take(5))
        {
            console.WriteLine($"  {violation}");
            foreach (var operation in violation.Evidence.Take(12))
            {
                console.WriteLine($"    {operation}");
            }
        }

        if (judged.Violations.Count > 5)
        {
            console.WriteLine($"  and {judged.Violations.Count - 5} more");
        }

        foreach (var unjudged in judged.Unjudged)
        {
            console.WriteLine($"  inconclusive: {unjudged}");
        }

        if (history.Run!.Skipped.Count > 0)
        {
            console.WriteLine($"  could not be injected: {string.Join(", ", history.Run.Skipped.Keys)}");
        }

        if (history.Run.Indexes == true && history.Operations.Count > 0 && !history.Of(Workload.Indexed).Any())
        {
            console.WriteLine("  skipped, because the nodes have no indexes: --indexes");
        }

        // The console would break these lines, which people copy.
        if (judged.Verdict != "ok")
        {
            console.Profile.Out.Writer.WriteLine($"  to repeat: {history.Run.Command}");
        }

        console.Profile.Out.Writer.WriteLine(
            $"  report: {Path.Combine(folder, RunReport.PageName)}, {RunReport.SummaryName} beside it"
        );
        return judged;
    }

    private static void Announce(
        IAnsiConsole console,
        RunOptions options,
        List<Fault> faults,
        Dictionary<string, string> skipped
    )
    {
        console.WriteLine(
            string.Create(
                CultureInfo.InvariantCulture,
                $"{options.Nodes} nodes, seed {options.Seed}, " + $"{faults.Count} kinds of faults; {options.Folder}"
            )
        );
        foreach (var same in skipped.GroupBy(each => each.Value))
        {
            console.MarkupLineInterpolated(
                $"[yellow]skipped[/]: {string.Join(", ", same.Select(each => each.Key))}: {same.Key}"
            );
        }
    }
}
