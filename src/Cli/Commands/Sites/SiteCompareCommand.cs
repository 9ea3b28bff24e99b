using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl site compare</c>: has the sites compare their shared rows and repair them, and waits for the result.
/// </summary>
internal static class SiteCompareCommand
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>How long a link may be stalled, or the other site may take to start.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(20);

    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var name = new Argument<string?>("name")
        {
            Description = "The other site; without it, each one.",
            Arity = ArgumentArity.ZeroOrOne,
        };
        var command = new Command(
            "compare",
            "Compares the shared rows with those of other sites, and repairs them at both ends."
        )
        {
            name,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var requested = context.Parsed.GetValue(name);
                    var sites = await client.Sites.ListAsync(context.Cancellation);
                    var names = sites
                        .Items.Select(static site => site.Name)
                        .Where(site => requested is null || site == requested)
                        .ToList();
                    if (names.Count == 0)
                    {
                        var absent = requested is null ? "no other site is linked" : $"there is no site '{requested}'";
                        return context.Fail(
                            ExitCodes.NotFound,
                            "not-found",
                            absent,
                            "'raftctl site list' shows the sites"
                        );
                    }

                    var comparing = names.ConvertAll(site => CompareAsync(client, site, context.Cancellation));
                    var results = await new ProgressLine(terminal).WhileAsync(
                        Task.WhenAll(comparing),
                        () =>
                            $"comparing: {comparing.Count(static site => site.IsCompleted)} of {names.Count} sites done"
                    );
                    await terminal.Out.WriteLineAsync(
                        context.Json
                            ? JsonSerializer.Serialize(
                                await client.Sites.ListAsync(context.Cancellation),
                                CliJson.Readable.SiteList
                            )
                            : string.Join('\n', results.Select(static result => result.Line))
                    );
                    // Success is 0, so any site that failed decides the exit code.
                    return results.Max(static result => result.ExitCode);
                }
            )
        );
        return command;
    }

    /// <summary>Formats the result of a finished comparison.</summary>
    internal static string LineOf(string name, SiteComparison found)
    {
        var here = found.Here ?? new ComparedRows();
        var there = found.There ?? new ComparedRows();
        var skipped = Skipped(found);
        var result = found switch
        {
            { Differing: > 0 } => $"{found.Differing} rows still differ",
            _ when skipped.Count > 0 => "not all tables were compared",
            _ => "the rows are the same",
        };
        // IsMutual is false if the other site's version is too old to compare, so only this site has a result.
        var line = found.IsMutual
            ? string.Create(
                CultureInfo.InvariantCulture,
                $"{name}: {result}; compared {Math.Max(here.Rows, there.Rows)}, repaired {here.Repaired} here and "
                    + $"{there.Repaired} there"
            )
            : string.Create(
                CultureInfo.InvariantCulture,
                $"{name}: compared {here.Rows}, repaired {here.Repaired} here, {here.Left} still differ; its version "
                    + $"does not check for rows that it lacks"
            );
        return string.Join('\n', [line, .. skipped.Select(table => $"{name}: not compared: {table}")]);
    }

    /// <summary>The tables that the last comparison left out at either site, each with its reason.</summary>
    internal static List<string> Skipped(SiteComparison found)
    {
        var here = found.Here ?? new ComparedRows();
        var there = found.There ?? new ComparedRows();
        var named = (here.SkippedTables ?? [])
            .Concat(there.SkippedTables ?? [])
            .DistinctBy(static one => one.Table)
            .Select(static one => $"{one.Table}, since {one.Why}")
            .ToList();
        // A site names only the first ten tables, but counts all of them.
        var more = Math.Max(here.Skipped, there.Skipped) - named.Count;
        return more > 0 ? [.. named, $"{more} more"] : named;
    }

    /// <summary>Guesses why the other site has not started. It does not report its reason to other sites.</summary>
    internal static string WhyNotBegun(long backlog) =>
        "it has not begun its part"
        + (backlog > 0 ? $", and has yet to apply {backlog} of this site's revisions" : "")
        + ". Its disk may be low, or its link to this site may be down: 'raftctl site list' there says which";

    private static async Task<(string Line, int ExitCode)> CompareAsync(
        RaftClusterClient client,
        string name,
        CancellationToken cancellation
    )
    {
        // Comparisons are numbered by round. Poll until both sites have finished the requested round, or only this site
        // if the other is too old to take part.
        var round = await client.Sites.CompareAsync(name, cancellation);
        for (var lastProgressAt = Stopwatch.GetTimestamp(); ; await Task.Delay(_pollInterval, cancellation))
        {
            var sites = await client.Sites.ListAsync(cancellation);
            if (sites.Items.FirstOrDefault(site => site.Name == name) is not { Comparison: { } now } site)
            {
                return ($"{name}: not compared, its link was removed", ExitCodes.NotFound);
            }

            if (now.Here?.Round >= round && (!now.IsMutual || now.There?.Round >= round))
            {
                var isSame = now.Differing == 0 && Skipped(now).Count == 0;
                return (LineOf(name, now), isSame ? ExitCodes.Ok : ExitCodes.ReplicasDiffer);
            }

            if (now.Round < round)
            {
                // The leader changed before it had recorded the request.
                round = await client.Sites.CompareAsync(name, cancellation);
            }

            // This site has all of the other site's changes, and copies no table, yet has seen no start there. That, or
            // a link that waits (Waits has the reason), counts as a stall, and ends the command after the timeout.
            var isNotStartedThere = now.IsMutual && now.RoundThere < round && site is { Behind: 0, Copying: null };
            if (site.Waits is null && !isNotStartedThere)
            {
                lastProgressAt = Stopwatch.GetTimestamp();
            }
            else if (Stopwatch.GetElapsedTime(lastProgressAt) > _timeout)
            {
                var why = site.Waits ?? WhyNotBegun(site.Backlog);
                return ($"{name}: not compared yet, {why}", ExitCodes.Unavailable);
            }
        }
    }
}
