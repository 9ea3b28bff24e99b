using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl site compare</c>: has the sites compare their shared rows and repair them, and waits for the result.
/// </summary>
/// <remarks>
/// Each site looks for the rows that it lacks itself, so a comparison has two results: <c>Here</c> and <c>There</c>.
/// Comparisons are numbered by round. The command requests one, and polls until both results are of that round.
/// </remarks>
internal static class SiteCompareCommand
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>How long a link may be stalled, or the other site may take to start.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(20);

    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var name = new Argument<string?>("name")
        {
            Description = "The other site. Default: all linked sites.",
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

                    var comparing = names.ConvertAll(site => CompareAsync(context, client, site));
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
        var line = string.Create(
            CultureInfo.InvariantCulture,
            $"{name}: {result}; compared {Math.Max(here.Rows, there.Rows)}, repaired {here.Repaired} here and "
                + $"{there.Repaired} there"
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
        "that site has not started its side of the comparison"
        + (backlog > 0 ? $", and has yet to apply {backlog} of this site's revisions" : "")
        + ". It may be low on disk space, or its link to this site may be down: 'raftctl site list' there says which";

    private static async Task<(string Line, int ExitCode)> CompareAsync(
        CommandContext context,
        RaftClusterClient client,
        string name
    )
    {
        var round = await client.Sites.CompareAsync(name, context.Cancellation);
        var poller = new Poller(context, _pollInterval, context.TimeoutOr(_timeout));
        while (true)
        {
            var sites = await client.Sites.ListAsync(context.Cancellation);
            if (sites.Items.FirstOrDefault(site => site.Name == name) is not { Comparison: { } comparison } link)
            {
                return ($"{name}: not compared, its link was removed", ExitCodes.NotFound);
            }

            if (HasFinished(comparison, round))
            {
                var isSame = comparison.Differing == 0 && Skipped(comparison).Count == 0;
                return (LineOf(name, comparison), isSame ? ExitCodes.Ok : ExitCodes.ReplicasDiffer);
            }

            if (comparison.Round < round)
            {
                // The leader changed before it had recorded the request.
                round = await client.Sites.CompareAsync(name, context.Cancellation);
            }

            if (StallOf(link, comparison, round) is not { } why)
            {
                poller.Restart();
            }
            else if (poller.HasExpired)
            {
                return ($"{name}: not compared yet, {why}", ExitCodes.Unavailable);
            }

            _ = await poller.NextAsync();
        }
    }

    /// <summary>Whether both sites have finished a round.</summary>
    private static bool HasFinished(SiteComparison comparison, long round) =>
        comparison.Here?.Round >= round && comparison.There?.Round >= round;

    /// <summary>Why a comparison makes no progress; null if it does.</summary>
    private static string? StallOf(SiteInfo link, SiteComparison comparison, long round)
    {
        if (link.Waits is { } reason)
        {
            return reason;
        }

        // While this site still catches up or copies a table, it may just not have seen the other site's start yet.
        var isUpToDate = link is { Behind: 0, Copying: null };
        return isUpToDate && comparison.RoundThere < round ? WhyNotBegun(link.Backlog) : null;
    }
}
