using System.CommandLine;
using System.Globalization;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Cluster;
using RaftCluster.Chaos.Faults;
using Spectre.Console;

namespace RaftCluster.Chaos.Runs;

/// <summary>A mutant: a deliberate bug in the node, which the harness must detect.</summary>
/// <param name="Name">Its name in the node.</param>
/// <param name="Faults">The faults that should expose it.</param>
/// <param name="What">What it does.</param>
/// <param name="Indexes">Whether only the clients of indexes can expose it.</param>
internal sealed record MutantPlan(string Name, string Faults, string What, bool Indexes = false);

/// <summary>
/// The command <c>mutants</c>. It runs nodes with deliberate bugs, to prove that the checks detect each of them.
/// </summary>
internal static class MutantSuite
{
    private static readonly TimeSpan _round = TimeSpan.FromSeconds(45);
    private static readonly TimeSpan _most = TimeSpan.FromMinutes(10);

    /// <summary>All of them.</summary>
    public static readonly IReadOnlyList<MutantPlan> All =
    [
        new("acknowledge-before-flush", "power-in-sync", "writes are acknowledged before they are synced"),
        new(
            "read-without-barrier",
            "isolate-leader,pause-follower",
            "linearizable reads are answered from what is at hand"
        ),
        new("ignore-fence", "pause-leader", "fences are not looked at"),
        new("ignore-unique", "none", "a unique index lets a second row take a value", Indexes: true),
        new("forget-idempotency-keys", "kill-leader,isolate-leader", "what came of a request is soon forgotten"),
        new(
            "count-snapshot-as-acknowledgement",
            "half-snapshot",
            "who has to be sent a snapshot counts as one that has everything"
        ),
        new("take-stale-context", "depose-leader", "a caller is answered by the entry that took the place of its own"),
        new("resend-committed-write", "kill-leader,pause-leader", "a follower sends a committed write again"),
        new("skip-change-in-feed", "none", "of the change feed, some revisions are left out"),
        new(
            "progress-before-answer",
            "kill-leader",
            "an event counts as delivered in the saved progress once it is sent"
        ),
        new("forget-claims", "transfer", "a new leader forgets the claims of workers"),
        new("pass-failed-event", "none", "a subscription moves past an event whose attempt failed"),
        new("share-request-id", "none", "two entries in a row share a request id"),
        new(
            "restore-without-newest-vote",
            "kill-all,kill-majority",
            "a node that starts has forgotten its newest term and vote"
        ),
        new(
            "truncate-on-stale-request",
            "late-request",
            "repeated entries replace what stood there, and cut off what stood behind"
        ),
        new("serve-after-disk-error", "disk-error", "a disk error is passed over"),
        new("serve-while-stalled", "hung-disk,hung-sync", "a node whose disk hangs keeps its clients"),
        new("apply-with-local-clock", "clock", "entries are applied at the time of the node's own clock"),
        new(
            "stamp-without-asking",
            "clock",
            "without a leader, writes take the node's own time, whatever the copies have"
        ),
        new("read-without-write-back", "partial-write", "without a leader, reads leave copies unequal"),
        new("incomplete-copy-answers", "lose-copy", "a copy without a leader answers before the others have filled it"),
        new("hints-count-as-disks", "stale-copy", "without a leader, copies that did not answer count as disks"),
        new("origin-outlives-store", "lose-copy", "a copy that lost its disk stamps with the id of that disk"),
        new(
            "accept-frame-from-the-past",
            "late-copy",
            "a copy takes a record that is older than a forgotten tombstone"
        ),
        new("forget-deletes-while-away", "snapshot", "tombstones are forgotten while a member is away"),
    ];

    /// <summary>Makes the command.</summary>
    public static Command Create()
    {
        var only = new Option<string?>("--only") { Description = "Names with commas between; all by default." };
        only.Validators.Add(result =>
        {
            if (Chosen(result.GetValueOrDefault<string?>()).Count == 0)
            {
                result.AddError(
                    $"--only names no mutant; they are: {string.Join(", ", All.Select(mutant => mutant.Name))}"
                );
            }
        });
        var seed = new Option<int>("--seed")
        {
            Description = "Decides everything that is left to chance.",
            DefaultValueFactory = _ => 1,
        };
        var program = new Option<string?>("--program")
        {
            Description = "A node built in the configuration Chaos, when it is not this working copy's.",
        };
        var command = new Command(
            "mutants",
            "Runs nodes that are wrong on purpose (dotnet build src/Node -c Chaos), each until it is caught, "
                + "ten minutes at most.\n\n"
                + "Exit codes: 0 all were caught, 1 one was not, 3 one can't be tried here and all others were caught, "
                + "4 no such node is built."
        )
        {
            only,
            seed,
            program,
        };
        command.SetAction(
            (parsed, stop) =>
                RunAsync(Chosen(parsed.GetValue(only)), parsed.GetValue(seed), parsed.GetValue(program), stop)
        );
        return command;
    }

    private static List<MutantPlan> Chosen(string? names) =>
        names is null
            ? [.. All]
            : [.. All.Where(mutant => names.Split(',', StringSplitOptions.TrimEntries).Contains(mutant.Name))];

    private static async Task<int> RunAsync(List<MutantPlan> mutants, int seed, string? path, CancellationToken stop)
    {
        var console = Terminal.Open();
        var table = new Table()
            .Border(TableBorder.Rounded)
            .AddColumns("mutant", "what it does", "caught", "after", "by");
        var (missed, skipped) = (0, 0);
        try
        {
            var program = NodeProgram.Find(path, "Chaos");
            var machine = await Machine.ProbeAsync();
            foreach (var mutant in mutants)
            {
                var faults = FaultList.Parse(mutant.Faults, out _);
                if (
                    faults.Select(fault => fault.WhyNot(machine)).FirstOrDefault(whyNot => whyNot is not null) is
                    { } unable
                )
                {
                    skipped++;
                    table.AddRow(
                        mutant.Name,
                        Markup.Escape(mutant.What),
                        "[yellow]skipped[/]",
                        "",
                        Markup.Escape(unable)
                    );
                    continue;
                }

                var (caught, time) = await TryAsync(console, program, machine, mutant, faults, seed, stop);
                missed += caught is null ? 1 : 0;
                table.AddRow(
                    mutant.Name,
                    Markup.Escape(mutant.What),
                    caught is null ? "[red]no[/]" : "[green]yes[/]",
                    time.ToString(@"m\:ss", CultureInfo.InvariantCulture),
                    Markup.Escape(caught?.ToString() ?? "")
                );
            }
        }
        catch (HarnessException unable)
        {
            console.MarkupLineInterpolated($"[red]unknown[/]: {unable.Message}");
            return Verdicts.Unknown;
        }

        console.Write(table);
        return stop.IsCancellationRequested ? Verdicts.Interrupted
            : missed > 0 ? Verdicts.Violated
            : skipped > 0 ? Verdicts.Skipped
            : Verdicts.Ok;
    }

    private static async Task<(Promise? Caught, TimeSpan Time)> TryAsync(
        IAnsiConsole console,
        NodeProgram program,
        Machine machine,
        MutantPlan mutant,
        IReadOnlyList<Fault> faults,
        int seed,
        CancellationToken stop
    )
    {
        var begun = System.Diagnostics.Stopwatch.GetTimestamp();
        for (
            var round = 0;
            System.Diagnostics.Stopwatch.GetElapsedTime(begun) + _round < _most && !stop.IsCancellationRequested;
            round++
        )
        {
            var folder = Path.Combine(
                Path.GetTempPath(),
                $"raftcluster-chaos-{mutant.Name}-{Environment.ProcessId}-{round}"
            );
            var options = new RunOptions
            {
                Nodes = 3,
                Time = _round,
                Seed = seed + round,
                Faults = mutant.Faults,
                Indexes = mutant.Indexes,
                Folder = folder,
                Program = program.Path,
                Mutant = mutant.Name,
            };
            console.MarkupLineInterpolated($"[bold]{mutant.Name}[/], round {round + 1}");
            var judged = await RunSuite.JudgeAsync(console, machine, options, scenario: null, faults, stop);

            // The violation was expected, so there is nothing to investigate.
            Directory.Delete(folder, recursive: true);
            if (judged.Violations.Count > 0)
            {
                return (judged.Violations[0].Promise, System.Diagnostics.Stopwatch.GetElapsedTime(begun));
            }
        }

        return (null, System.Diagnostics.Stopwatch.GetElapsedTime(begun));
    }
}
