using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Report;

/// <summary>Generates the HTML report as one file. The properties are its script's data, in microseconds.</summary>
internal sealed class Page
{
    /// <summary>The plot of latency keeps one request of each outcome in each cell of this grid.</summary>
    private const int Columns = 1_500;
    private const int RowsPerDecade = 12;

    private const long Tenth = 100_000;

    /// <summary>A node without a new status for this long gets a gap in its bar.</summary>
    private const long Silence = 1_500_000;

    private readonly RunHistory _history;
    private readonly Judgement _judged;
    private readonly RunReport _report;

    private Page(RunHistory history, Judgement judged, RunReport report) =>
        (_history, _judged, _report) = (history, judged, report);

    public string Verdict => _judged.Verdict;

    public string Headline => _report.Headline;

    public string Totals => _report.Totals;

    public IReadOnlyList<string> Unjudged => _judged.Unjudged;

    public string? Repeat => _history.Run?.Command;

    public CommandRecord? Command => _history.Command;

    public string Output => _report.Output;

    public ReportTable Checks => _report.Checks;

    public IReadOnlyList<ReportTable> Details => _report.Details;

    public IReadOnlyList<string> Nodes => _history.Run?.Nodes ?? [];

    public long End =>
        _history.Operations.Select(each => each.End).Concat(_history.Faults.Select(each => each.End)).Append(1).Max();

    public IEnumerable<FaultSpan> Faults =>
        _history.Faults.Select(fault => new FaultSpan(
            fault,
            _report.Gaps.FirstOrDefault(gap => gap.Fault == fault)?.Write
        ));

    public IEnumerable<Finding> Violations =>
        from violation in _report.Violations
        select new Finding(
            violation.ToString(),
            violation.Evidence.Select(operation => operation.Begin).DefaultIfEmpty(-1).Max(),
            string.Join('\n', violation.Evidence)
        );

    /// <summary>Spans of one node, role and term each.</summary>
    public IEnumerable<RoleSpan> Roles
    {
        get
        {
            var spans = new List<RoleSpan>();
            foreach (var view in _history.Views.OrderBy(view => view.Node, StringComparer.Ordinal))
            {
                if (
                    spans is [.., var last]
                    && (last.Node, last.Role, last.Term) == (view.Node, view.Role, view.Term)
                    && view.End - last.End < Silence
                )
                {
                    spans[^1] = last with { End = view.End };
                }
                else
                {
                    spans.Add(new(view.Node, view.Role, view.Term, view.End, view.End));
                }
            }

            return spans;
        }
    }

    /// <summary>For each series, the requests that ended in each tenth of a second.</summary>
    public int[][] Rates
    {
        get
        {
            var length = (End / Tenth) + 1;
            int[][] rates = [new int[length], new int[length], new int[length]];
            _history.Operations.ForEach(operation => rates[SeriesOf(operation)][operation.End / Tenth]++);
            return rates;
        }
    }

    /// <summary>Start, latency and series of requests. Unlike a random sample, the grid keeps every outlier.</summary>
    public IEnumerable<long[]> Latencies
    {
        get
        {
            var column = (End / Columns) + 1;
            return _history
                .Operations.Select(each => new[] { each.Begin, Math.Max(1, each.End - each.Begin), SeriesOf(each) })
                .DistinctBy(point => (point[0] / column, (int)(Math.Log10(point[1]) * RowsPerDecade), point[2]))
                .OrderBy(point => point[2]);
        }
    }

    /// <summary>Creates it.</summary>
    public static string Of(RunHistory history, Judgement judged, RunReport report)
    {
        using var reader = new StreamReader(typeof(Page).Assembly.GetManifestResourceStream("page.html")!);

        // The default encoder escapes '<', so no text can end the script element.
        var data = JsonSerializer.Serialize(new Page(history, judged, report), PageJson.Default.Page);
        return reader.ReadToEnd().Replace("\"DATA\"", data, StringComparison.Ordinal);
    }

    /// <summary>0 is ok, 1 failed and 2 unknown. A false condition has a revision, and is no error.</summary>
    private static int SeriesOf(Operation operation) =>
        operation switch
        {
            { IsOpen: true } => 2,
            { Outcome: Outcome.Failed, Revision: null } => 1,
            _ => 0,
        };

    internal sealed record FaultSpan(FaultRecord Record, long? WriteGap);

    internal sealed record RoleSpan(string Node, string Role, long Term, long Begin, long End);

    internal sealed record Finding(string Text, long At, string Evidence);
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase)]
[JsonSerializable(typeof(Page))]
internal sealed partial class PageJson : JsonSerializerContext;
