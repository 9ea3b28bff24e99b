namespace RaftCluster.Chaos.Report;

/// <summary>A table of the report, which the page, the Markdown and the terminal all show.</summary>
internal sealed record ReportTable(string Title, string[] Columns, IReadOnlyList<string[]> Rows)
{
    /// <summary>A section of Markdown; empty if there are no rows.</summary>
    public string ToMarkdown() =>
        Rows.Count == 0
            ? ""
            : $"## {Title}\n\n{Line(Columns)}{Line(Columns.Select(_ => "---"))}{string.Concat(Rows.Select(Line))}\n";

    private static string Line(IEnumerable<string> cells) =>
        $"| {string.Join(" | ", cells).ReplaceLineEndings(" ")} |\n";
}
