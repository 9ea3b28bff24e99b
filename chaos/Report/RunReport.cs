using System.Text;
using RaftCluster.Chaos.Applications;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Soak;

namespace RaftCluster.Chaos.Report;

/// <summary>Writes a run's reports: an HTML page with a timeline, and a text summary.</summary>
internal sealed class RunReport(RunHistory history, Judgement judged, string folder)
{
    /// <summary>The page in a run's folder.</summary>
    public const string PageName = "report.html";

    /// <summary>The summary in a run's folder.</summary>
    public const string SummaryName = "report.md";

    /// <summary>One cause usually produces many violations, so the reports show only the first ones.</summary>
    public const int MostViolations = 200;

    private const int MostWithLogs = 5;
    private const int OutputBytes = 8 << 10;
    private const int OutputLines = 20;

    public IReadOnlyList<Gap> Gaps { get; } = Chaos.Checks.Gaps.Measure(history);

    /// <summary>The violations to show. Guarantees take turns, so that one can't crowd out the others.</summary>
    public IReadOnlyList<Violation> Violations { get; } =
    [
        .. judged
            .Violations.GroupBy(violation => violation.Promise)
            .SelectMany(same => same.Index())
            .OrderBy(each => each.Index)
            .Select(each => each.Item)
            .Take(MostViolations),
    ];

    /// <summary>The verdict in sentences: one on the command, if there was any, and one on the cluster.</summary>
    public string Headline =>
        (history.Command is { } command ? $"{command.Result} " : "")
        + (
            judged.Violations.Count > 0 ? "The cluster broke a guarantee."
            : judged.Unjudged.Count > 0 ? "The run is inconclusive."
            : "The cluster kept its guarantees."
        );

    public string Totals
    {
        get
        {
            var injected = history.Faults.Where(fault => fault.Effect == Effect.Installed).ToList();
            return $"Faults injected: {injected.Count}; kinds: {injected.DistinctBy(fault => fault.Fault).Count()}. "
                + $"Requests of the harness: {Count(Outcome.Ok)} ok, {Count(Outcome.Failed)} failed, "
                + $"{Count(Outcome.Unknown)} unknown.";
        }
    }

    /// <summary>The checks that had anything to examine, the failed ones first.</summary>
    public ReportTable Checks =>
        new(
            "Checks",
            ["Check", "Examined", "Result"],
            [
                .. from check in judged.Checks
                where check.Looked + check.Broken > 0
                orderby check.Broken == 0
                select new[] { check.Name, $"{check.Looked}", check.Broken == 0 ? "ok" : $"{check.Broken} violated" },
            ]
        );

    /// <summary>The figures of <c>run</c>. They have targets only if it was as long as the targets assume.</summary>
    public ReportTable Figures
    {
        get
        {
            if (history.Samples.Count > 0)
            {
                return SoakReport.Figures(history);
            }

            var isLong = history.Operations.Any(operation => operation.Begin >= 30 * TimeSpan.MicrosecondsPerMinute);
            string[] columns = isLong ? ["Figure", "Value", "Target for a 30-minute run", ""] : ["Figure", "Value"];
            var rows =
                from figure in history.Command is null ? Chaos.Checks.Figures.Of(history, judged, Gaps) : []
                where figure.IsReached is not null && (isLong || figure.Reached != "0")
                let mark = figure.IsReached == true ? "reached" : "not reached"
                select new[] { figure.Name, figure.Reached, figure.Target, mark };
            return new("Figures", columns, [.. rows.Select(row => row[..columns.Length])]);
        }
    }

    /// <summary>The tables that follow the checks.</summary>
    public IReadOnlyList<ReportTable> Details =>
        [
            new(
                "Faults",
                [
                    "Fault",
                    "Injected",
                    "No effect seen",
                    "Skipped",
                    "Write gap alone: median, longest",
                    "Read gap alone: median, longest",
                    "Write gap among other faults: median, longest",
                ],
                [
                    .. history
                        .Faults.GroupBy(fault => fault.Fault)
                        .OrderBy(kind => kind.Key, StringComparer.Ordinal)
                        .Select(RowOf),
                ]
            ),
            new(
                "Faults that could not be injected",
                ["Fault", "Reason"],
                [.. history.Run?.Skipped.Select(each => new[] { each.Key, each.Value }) ?? []]
            ),
            Figures,
        ];

    /// <summary>The last lines of a command that failed; empty otherwise.</summary>
    public string Output
    {
        get
        {
            var path = Path.Combine(folder, CommandProcess.OutputName);
            if (!judged.CommandFailed || !File.Exists(path))
            {
                return "";
            }

            using var reader = File.OpenText(path);
            reader.BaseStream.Position = Math.Max(0, reader.BaseStream.Length - OutputBytes);
            return string.Join('\n', reader.ReadToEnd().TrimEnd().Split('\n').TakeLast(OutputLines));
        }
    }

    /// <summary>Writes both, and the plot of a soak test.</summary>
    public void Save()
    {
        File.WriteAllText(Path.Combine(folder, SummaryName), Summary());
        File.WriteAllText(Path.Combine(folder, PageName), Page.Of(history, judged, this));
        if (history.Samples.Count > 0)
        {
            File.WriteAllText(Path.Combine(folder, SoakReport.PlotName), SoakReport.Plot(history.Samples));
        }
    }

    private string Summary()
    {
        var text = new StringBuilder();
        Paragraph($"# {judged.Verdict}\n\n{Headline} {Totals}");
        foreach (var unjudged in judged.Unjudged)
        {
            Paragraph($"Inconclusive: {unjudged}.");
        }

        Block("To repeat the run:", history.Run?.Command ?? "");
        Block("The command's last lines:", Output);
        text.Append(Checks.ToMarkdown());
        foreach (var violation in Violations.Take(MostWithLogs))
        {
            Paragraph($"## Violated: {violation.Promise}, {violation.Subject}");
            Paragraph($"Expected {violation.Expected}; found {violation.Found}.");
            if (violation.Evidence.Count > 0)
            {
                Block("The operations that show it:", string.Join('\n', violation.Evidence));
                Block("The nodes' logs:", string.Join('\n', NodeLogs.Around(history, folder, violation.Evidence)));
            }
        }

        foreach (var violation in Violations.Skip(MostWithLogs))
        {
            Paragraph($"- {violation}");
        }

        return text.AppendJoin("", Details.Select(table => table.ToMarkdown())).ToString();

        void Paragraph(string paragraph) => text.Append(paragraph).Append("\n\n");

        // Indentation, because the lines could close a fence.
        void Block(string title, string lines)
        {
            if (lines.Length > 0)
            {
                Paragraph($"{title}\n\n    {lines.ReplaceLineEndings("\n    ")}");
            }
        }
    }

    private string[] RowOf(IGrouping<string, FaultRecord> kind)
    {
        var byOverlap = Gaps.Where(gap => gap.Fault.Fault == kind.Key)
            .ToLookup(gap => history.Faults.Any(gap.Fault.Overlaps));
        return
        [
            kind.Key,
            With(Effect.Installed),
            With(Effect.Indeterminate),
            With(Effect.Skipped),
            Times(byOverlap[false].Select(gap => gap.Write)),
            Times(byOverlap[false].Select(gap => gap.Read)),
            Times(byOverlap[true].Select(gap => gap.Write)),
        ];

        string With(Effect effect) => $"{kind.Count(fault => fault.Effect == effect)}";
    }

    private int Count(Outcome outcome) => history.Operations.Count(operation => operation.Outcome == outcome);

    private static string Times(IEnumerable<long> micros) =>
        micros.Order().ToList() is [.., var longest] sorted
            ? $"{sorted[(sorted.Count - 1) / 2] / 1e6:0.00} s, {longest / 1e6:0.00} s"
            : "–";
}
