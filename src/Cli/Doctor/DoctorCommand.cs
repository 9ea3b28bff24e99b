using System.CommandLine;
using RaftCluster.Client;
using RaftCluster.Shared;
using Spectre.Console;

namespace RaftCluster.Cli;

/// <summary><c>raftctl doctor</c>: checks a cluster for problems, and recommends what to do.</summary>
internal static class DoctorCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var all = new Option<bool>("--all") { Description = "Also shows the checks that passed. --json always does." };
        var incarnation = new Option<string?>("--incarnation")
        {
            Description =
                "The expected incarnation of the cluster, as shown earlier by --all. A "
                + "different one, as after a restore, is reported as critical.",
            HelpName = "id",
        };
        var command = new Command(
            "doctor",
            "Checks every node, and says what is wrong and what to do. Exit code: 0 all is well, "
                + "1 warnings, 2 critical."
        )
        {
            all,
            incarnation,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var (nodes, examination) = await ExamineAsync(
                        context,
                        client,
                        context.Parsed.GetValue(incarnation)
                    );
                    if (context.Json)
                    {
                        await context.PrintJsonAsync(ToLine(examination), CliJson.Readable.DoctorLine);
                    }
                    else
                    {
                        Show(context.Terminal, nodes, examination, context.Parsed.GetValue(all));
                        if (context.ContextReminder is { } reminder && examination.ExitCode != ExitCodes.Ok)
                        {
                            await context.Terminal.Out.WriteLineAsync(reminder);
                        }
                    }

                    return examination.ExitCode;
                }
            )
        );
        return command;
    }

    /// <summary>Queries all nodes, and runs the checks.</summary>
    internal static async Task<(IReadOnlyList<ExaminedNode>, Examination)> ExamineAsync(
        CommandContext context,
        RaftClusterClient client,
        string? incarnation = null
    )
    {
        var timeLimit = context.QueryTimeout;
        var views = await StatusCommand.ViewsAsync(client, context.Nodes, timeLimit, context.Cancellation);
        var nodes = new List<ExaminedNode>();
        // Query one at a time, because concurrent queries would slow each other down.
        foreach (var view in views)
        {
            nodes.Add(await QueryAsync(view));
        }

        // A link to a node that has just come back counts as broken until its next probe.
        for (var tries = 0; tries < 4 && nodes.Exists(node => node.BrokenLinks(nodes).Any()); tries++)
        {
            await context.DelayAsync(TimeSpan.FromSeconds(1));
            foreach (var (at, node) in nodes.Index().Where(each => each.Item.BrokenLinks(nodes).Any()).ToList())
            {
                nodes[at] = await QueryAsync(node.View);
            }
        }

        // Only a leader knows the state of the links and the subscriptions.
        var sites = views.Any(static view => view.Status?.Role == "leader")
            ? await SiteChecks.RunAsync(client, timeLimit, context.Cancellation)
            : [];
        var subscriptions = views.Any(static view => view.Status?.Role == "leader")
            ? await SubscriptionChecks.RunAsync(client, timeLimit, context.Cancellation)
            : [];
        var issuers = views.Any(static view => view.Status?.Role == "leader")
            ? await DependencyChecks.OfIssuersAsync(client, timeLimit, context.Cancellation)
            : [];
        var redundancy = await RedundancyQuery.AskAsync(context, client, views);
        var findings = Examine(nodes, incarnation, redundancy).Findings;
        return (nodes, new Examination([.. findings, .. sites, .. subscriptions, .. issuers]));

        Task<ExaminedNode> QueryAsync(NodeView view) =>
            ExaminedNode.QueryAsync(client, view, timeLimit, context.Terminal.Time, context.Cancellation);
    }

    internal static Examination Examine(
        IReadOnlyList<ExaminedNode> nodes,
        string? incarnation = null,
        RedundancyInfo? redundancy = null
    )
    {
        var report = StatusReport.Of([.. nodes.Select(node => node.View)]);
        Finding[] findings =
        [
            .. ClusterChecks.Of(nodes),
            .. RedundancyChecks.Of(nodes, redundancy),
            .. ProductionChecks.Of(nodes, redundancy),
            .. ClusterChecks.Incarnation(nodes, incarnation),
            .. nodes.SelectMany(node => NodeChecks.Of(node, report.LagOf(node.View))),
        ];
        return new Examination([.. findings, .. ProgressChecks.NotReady(nodes, findings)]);
    }

    internal static DoctorLine ToLine(Examination examination) =>
        new(
            Text(examination.Worst),
            examination.ExitCode,
            [
                .. examination.Findings.Select(finding => new FindingLine(
                    Text(finding.Severity),
                    finding.Check,
                    finding.Node,
                    finding.What,
                    finding.Do
                )),
            ]
        );

    private static void Show(Terminal terminal, IReadOnlyList<ExaminedNode> nodes, Examination examination, bool all)
    {
        var table = new Table().Border(TableBorder.Rounded).AddColumns("", "check", "node", "finding");
        foreach (
            var finding in examination
                .Findings.Where(finding => all || finding.Severity > Severity.Good)
                .OrderByDescending(finding => finding.Severity)
        )
        {
            var what =
                Markup.Escape(finding.What) + (finding.Do is null ? "" : $"\n[italic]→ {Markup.Escape(finding.Do)}[/]");
            _ = table.AddRow(
                Mark(finding.Severity),
                Markup.Escape(finding.Check),
                Markup.Escape(finding.Node ?? "all"),
                what
            );
        }

        if (table.Rows.Count > 0)
        {
            terminal.Canvas.Write(table);
        }

        // These are outside the table, which would break a long path into lines.
        var pages = examination
            .Findings.Where(finding => all || finding.Severity > Severity.Good)
            .SelectMany(static finding => Manual.PagesIn(finding.Do, AppContext.BaseDirectory));
        foreach (var page in pages.Distinct())
        {
            terminal.Out.WriteLine($"Read {page}");
        }

        if (terminal.IsInteractive)
        {
            foreach (var node in nodes.Where(node => node.View.Status?.Disk is { Total: > 0 }))
            {
                terminal.Canvas.Write(DiskOf(node));
            }
        }

        var counts = examination.Findings.CountBy(finding => finding.Severity).ToDictionary();
        terminal.Canvas.MarkupLine(
            $"{Mark(examination.Worst)} {Plural.Of(examination.Findings.Count, "check")}: "
                + $"{counts.GetValueOrDefault(Severity.Critical)} critical, "
                + $"{Plural.Of(counts.GetValueOrDefault(Severity.Warning), "warning")}, "
                + $"{Plural.Of(counts.GetValueOrDefault(Severity.Note), "note")}; the others passed"
        );
    }

    private static Rows DiskOf(ExaminedNode node)
    {
        var disk = node.View.Status!.Disk!;
        // The space that other programs use. Copies are the replicas of tables without a leader, and Spare is the
        // preallocated next log file.
        var other = Math.Max(
            0,
            disk.Total - disk.Free - disk.Rows - disk.Copies - disk.Log - disk.Spare - disk.Snapshots
        );
        return new Rows(
            new Markup($"[bold]{Markup.Escape(node.Name)}[/] {Markup.Escape(disk.Folder ?? "")}"),
            new BreakdownChart()
                .UseValueFormatter(value => Bytes.Format((long)value))
                .AddItem("rows", disk.Rows, Color.Blue)
                .AddItems(
                    disk.Copies > 0
                        ? [new BreakdownChartItem("copies", disk.Copies, Color.Teal)]
                        : Array.Empty<BreakdownChartItem>()
                )
                .AddItem("log", disk.Log + disk.Spare, Color.Aqua)
                .AddItem("snapshots", disk.Snapshots, Color.Purple)
                .AddItem("others'", other, Color.Grey)
                .AddItem("free", Math.Max(0, disk.Free - disk.Reserve), Color.Green)
                .AddItem("reserve", Math.Min(disk.Free, disk.Reserve), Color.Yellow)
        );
    }

    private static string Mark(Severity severity) =>
        severity switch
        {
            Severity.Good => "[green]✓[/]",
            Severity.Note => "[blue]i[/]",
            Severity.Warning => "[yellow]![/]",
            _ => "[red]✗[/]",
        };

    private static string Text(Severity severity) =>
        severity switch
        {
            Severity.Good => "ok",
            Severity.Note => "note",
            Severity.Warning => "warning",
            _ => "critical",
        };
}

internal sealed record DoctorLine(string Worst, int ExitCode, IReadOnlyList<FindingLine> Findings);

internal sealed record FindingLine(string Severity, string Check, string? Node, string What, string? Do);
