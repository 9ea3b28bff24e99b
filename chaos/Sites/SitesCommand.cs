using System.CommandLine;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.Drills;
using RaftCluster.Chaos.Regions;
using RaftCluster.Chaos.Runs;
using Spectre.Console;

namespace RaftCluster.Chaos.Sites;

/// <summary>The command <c>sites</c>, in which several clusters share tables under faults.</summary>
internal static class SitesCommand
{
    private static readonly string[] _mutants =
    [
        "forward-as-own",
        "claim-to-have-seen-all",
        "time-without-step",
        "forget-deletes-early",
        "drop-the-loser",
        "ignore-the-position",
        "split-a-transaction",
        "break-ties-by-arrival",
        "sum-as-a-value",
        "keep-the-old-site-id",
        "read-without-other-sites",
        "token-omits-reads",
        "write-without-other-sites",
    ];

    /// <summary>Creates it.</summary>
    public static Command Create()
    {
        var clusters = new Option<int>("--clusters")
        {
            Description = "How many sites. With two, none is lost.",
            DefaultValueFactory = _ => 3,
        };
        clusters.AcceptOnlyFromAmong("2", "3", "4", "5", "6", "7", "8");
        var cycles = new Option<int?>("--failovers")
        {
            Description = "Runs only so many planned failovers and failbacks, behind a load balancer.",
        };
        cycles.Validators.Add(static result =>
        {
            if (result.Tokens is [var token] && int.TryParse(token.Value, out var count) && count < 1)
            {
                result.AddError("--failovers must be at least 1.");
            }
        });
        var command = new JudgedCommand("sites", _mutants, (run, stop) => RunAsync(run, clusters, cycles, stop)).Create(
            "Has clusters share tables under faults inside and between them, sets one back and loses one."
        );
        command.Add(clusters);
        command.Add(cycles);
        command.Add(
            DrillCommand.Create(
                "outages",
                "Loses one of three regions behind HAProxy, and follows the manual.",
                Outage.Death
            )
        );
        return command;
    }

    private static async Task<IReadOnlyList<Violation>> RunAsync(
        JudgedRun run,
        Option<int> clusters,
        Option<int?> cycles,
        CancellationToken stop
    )
    {
        if (run.Machine.WhyNoShim is { } noSkew)
        {
            run.Console.WriteLine($"skipped the skew of clocks: {noSkew}");
        }

        await using var sites = new SitesRun(run.Console, run.Options, stop);
        return await sites.RunAsync(
            run.Parsed.GetValue(clusters),
            run.Faults,
            skewsClocks: run.Machine.WhyNoShim is null,
            run.Parsed.GetValue(cycles)
        );
    }
}
