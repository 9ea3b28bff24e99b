using System.CommandLine;
using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl site</c>: the clusters that share tables with this one.</summary>
internal static class SiteCommand
{
    private static readonly string[] _headings = ["site", "state", "lag", "backlog", "clock", "tables", "addresses"];

    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new("site", "Links this cluster with others, to share tables with them.")
        {
            SiteAddCommand.Create(terminal, globals, Site()),
            List(terminal, globals),
            SiteCompareCommand.Create(terminal, globals),
            new SiteCheckCommand(terminal, globals).Create(Site()),
            new SiteFailoverCommand(terminal, globals, Site()).Failover(),
            new SiteFailoverCommand(terminal, globals, Site()).Failback(),
            Resume(terminal, globals),
            Name(terminal, globals),
            Remove(terminal, globals),
        };

    private static Command List(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command(
            "list",
            "Shows the other sites with lag, backlog and clock, the open conflicts, and why a link is stalled."
        );
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var sites = await client.Sites.ListAsync(context.Cancellation);
                    if (context.Json)
                    {
                        await context.PrintJsonAsync(sites, CliJson.Readable.SiteList);
                    }
                    else if (terminal.IsInteractive)
                    {
                        var list = new ListOutput(context, "other sites", _headings);
                        sites.Items.Select(Cells).ToList().ForEach(cells => list.Add(cells));
                        await terminal.Out.WriteLineAsync(RowText.Printable(Summary(sites)));
                        list.End();
                        Remarks(sites).ToList().ForEach(remark => terminal.Out.WriteLine(RowText.Printable(remark)));
                    }
                    else
                    {
                        await terminal.Out.WriteLineAsync(
                            RowText.Printable(string.Join('\n', Lines(sites)), keepsLines: true)
                        );
                    }

                    // JSON output is for programs, which read the state from it and not from the exit code.
                    return context.Json ? ExitCodes.Ok : ExitCodeOf(sites);
                }
            )
        );
        return command;
    }

    private static Command Resume(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command(
            "resume",
            "Lets this site write the rows whose home it is, without waiting for sites that it can't reach.\n"
                + "A site waits for the others after a restore, or a restart of all its nodes. If another site has "
                + "taken over, or has writes that this one has lost, a key can be granted twice. No home moves."
        );
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    await client.Sites.ResumeAsync(context.Cancellation);
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Name(Terminal terminal, GlobalOptions globals)
    {
        var name = Site();
        var command = new Command(
            "name",
            "Sets this cluster's site name, or confirms that a restored cluster replaces the site with that name."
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
                    await client.Sites.NameAsync(context.Parsed.GetRequiredValue(name), context.Cancellation);
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Remove(Terminal terminal, GlobalOptions globals)
    {
        var name = Site();
        var lost = new Option<bool>("--lost")
        {
            Description =
                "For a permanently lost site: removes it from all shared tables, and makes this site the home "
                + "of its rows.",
        };
        var command = new Command(
            "remove",
            "Removes this cluster's link to another site. Rows that were replicated from that site are kept."
        )
        {
            name,
            lost,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var siteName = context.Parsed.GetRequiredValue(name);
                    var existed = context.Parsed.GetValue(lost)
                        ? await RemoveLostAsync(context, client, siteName)
                        : await client.Sites.RemoveAsync(siteName, context.Cancellation);
                    return existed
                        ? ExitCodes.Ok
                        : context.Fail(ExitCodes.NotFound, "not-found", $"there is no site '{siteName}'");
                }
            )
        );
        return command;
    }

    private static async Task<bool> RemoveLostAsync(CommandContext context, RaftClusterClient client, string name)
    {
        var sites = await client.Sites.ListAsync(context.Cancellation);
        var existed = await client.Sites.RemoveLostAsync(name, context.Cancellation);
        if (sites.Items.FirstOrDefault(site => site.Name == name) is { Tables.Count: > 0 } removed)
        {
            await context.Terminal.Error.WriteLineAsync(
                $"raftctl: {name} was removed from these shared tables, and 'site add' will not share them with "
                    + "it again: "
                    + string.Join(", ", removed.Tables)
            );
        }

        return existed;
    }

    /// <summary>
    /// The exit code for monitoring. A link that is stalled (<c>Waits</c> has the reason) outranks rows that differ.
    /// </summary>
    internal static int ExitCodeOf(SiteList sites)
    {
        if (sites.Items.Any(static site => site.Waits is not null))
        {
            return ExitCodes.Unavailable;
        }

        return sites.Items.Any(Differs) ? ExitCodes.ReplicasDiffer : ExitCodes.Ok;
    }

    /// <summary>Formats the sites as plain text. Reasons are sentences, so they go below the columns.</summary>
    internal static IEnumerable<string> Lines(SiteList sites)
    {
        string[][] rows = sites.Items.Count == 0 ? [] : [_headings, .. sites.Items.Select(Cells)];
        return
        [
            Summary(sites),
            .. rows.Select(row =>
                string.Join("  ", row.Select((cell, at) => cell.PadRight(rows.Max(other => other[at].Length))))
                    .TrimEnd()
            ),
            .. Remarks(sites),
        ];
    }

    /// <summary>
    /// Whether the last comparison found differing rows, or the other site does not share a table that this one shares
    /// with it (<c>Refused</c>).
    /// </summary>
    private static bool Differs(SiteInfo site) => site.Comparison?.Differing > 0 || site.Refused.Count > 0;

    private static string Summary(SiteList sites) =>
        $"this site: {sites.Name ?? "(no name)"}, open conflicts: {sites.Conflicts}, lost versions: {sites.Lost}";

    private static IEnumerable<string> Remarks(SiteList sites) =>
        [
            .. sites.Failovers.Select(FailoverPlan.StateOf),
            .. sites
                .Items.Where(static site => site.Waits is not null)
                .Select(static site => $"{site.Name} waits: {site.Waits}"),
            .. sites
                .Items.Where(static site => site.Comparison?.Differing > 0)
                .Select(static site =>
                    $"{site.Name} differs in {site.Comparison!.Differing} rows: raftctl site compare {site.Name}"
                ),
            .. sites.Items.SelectMany(static site =>
                site.Refused.Select(table =>
                    $"{site.Name} does not share {table} with this site. {SiteChecks.RemedyForRejection(site)}"
                )
            ),
            .. sites.Items.SelectMany(static site =>
                SiteCompareCommand
                    .Skipped(site.Comparison ?? new SiteComparison())
                    .Select(table => $"the last comparison with {site.Name} left out {table}")
            ),
            .. sites.Unlinked.Select(static name =>
                $"{name} shares tables, and is not linked: raftctl site add {name} URL"
            ),
            .. SiteChecks.OfHeldTables(sites).Select(static held => $"{held.What}. {SiteChecks.RemedyForHeldTables}"),
            .. sites.Warnings.Select(static warning => $"warning: {warning}"),
        ];

    private static string[] Cells(SiteInfo site) =>
        [
            site.Name,
            StateOf(site),
            Time(site.LagMs),
            site.Backlog == 0
                ? "0"
                : string.Create(CultureInfo.InvariantCulture, $"{site.Backlog} ({Time(site.BacklogMs)})"),
            ClockOffset(site.ClockOffsetMs),
            site.Tables.Count.ToString(CultureInfo.InvariantCulture),
            string.Join(',', site.Urls.Select(static url => url.GetLeftPart(UriPartial.Authority))),
        ];

    /// <summary>Formats an offset in seconds, truncated to hundredths. It is null until the site responds.</summary>
    private static string ClockOffset(long? milliseconds) =>
        milliseconds is { } offset
            ? (offset / 10 / 100m).ToString("+0.00s;-0.00s;0.00s", CultureInfo.InvariantCulture)
            : "?";

    private static string StateOf(SiteInfo site) =>
        site switch
        {
            { Waits: not null } => "waits",
            { Copying: { } table } => $"copies {table}",
            _ when Differs(site) => "differs",
            { Behind: > 0 } => "catches up",
            // Round is the last comparison that has started here, and Here is the result of the last one that ended.
            { Comparison: { } now } when now.Round > (now.Here?.Round ?? 0) => "compares",
            _ => "up to date",
        };

    private static string Time(long milliseconds) => Durations.Short(TimeSpan.FromMilliseconds(milliseconds));

    private static Argument<string> Site() => new("name") { Description = "The cluster's site name, such as eu." };
}
