using System.Text;
using RaftCluster.Chaos.Faults;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Report;
using RaftCluster.Chaos.Runs;

namespace RaftCluster.Chaos.Soak;

/// <summary>The figures and the plot of a soak test.</summary>
internal static class SoakReport
{
    public const string PlotName = "soak.svg";

    private const int Width = 760;
    private const int Left = 56;
    private const int Right = 680;
    private const int Top = 76;
    private const int PanelHeight = 84;
    private const int PanelPitch = 118;

    private static readonly string[] _colours = ["#2563eb", "#dc2626", "#059669", "#d97706", "#7c3aed", "#0891b2"];

    public static ReportTable Figures(RunHistory history)
    {
        var injected = history.Faults.Where(fault => fault.Effect == Effect.Installed).Select(fault => fault.Fault);
        var restored = history.Operations.Where(list => list.Node == Backups.ArchiveName).Sum(list => list.Rows?.Count);
        return new(
            "Figures",
            ["Figure", "Value"],
            [
                .. from each in LevelCheck.Growths(history.Samples, _ => { })
                select new[]
                {
                    $"{each.Growth.Name}, before the faults; by quarter after them",
                    $"{each.Start:0.##}; {each.Growth.Medians()}",
                },
                .. from stage in history.Samples.GroupBy(sample =>
                    sample.Fault ?? $"the {NameOf(sample.Period)} period"
                )
                select new[] { $"Alerts during {stage.Key}", Join(stage.SelectMany(sample => sample.Alerts ?? [])) },
                ["Rows checked in the restored archive", $"{restored}"],
                ["Faults left out or without effect", Join(FaultList.All.Select(fault => fault.Name).Except(injected))],
            ]
        );

        static string Join(IEnumerable<string> names) => string.Join(", ", names.Distinct().DefaultIfEmpty("none"));
    }

    /// <summary>Draws a panel for each measure and one for alerts, over one time axis. Faults are shaded.</summary>
    public static string Plot(IReadOnlyList<SampleRecord> samples)
    {
        var (svg, top) = (new StringBuilder(), Top);
        var bottom = Top + (Measure.All.Count * PanelPitch) + PanelHeight;
        var minutes = Math.Max(1, samples[^1].At / 6e7);
        var title =
            $"Soak test of {minutes:0} minutes: the site eu (voters n1 to n3, two read replicas) and the site us";
        Add($"<svg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 {Width} {bottom + 32}' width='{Width}' role='img'");
        Add($"height='{bottom + 32}' font-family='system-ui, sans-serif' font-size='12'><title>{title}</title>");
        Add("<rect width='100%' height='100%' fill='#fff'/>");
        Label(12, 22, title);
        foreach (var period in samples.GroupBy(sample => sample.Period))
        {
            var (from, to) = (X(period.First().At), X(period.Last().At));
            var hasFaults = period.Key is SoakPeriod.Lasting or SoakPeriod.Mixed;
            var fill = hasFaults ? "#fef3c7" : "#f9fafb";
            Add($"<rect x='{from:0.#}' y='34' width='{to - from:0.#}' height='{bottom - 34}' fill='{fill}'/>");
            var label = NameOf(period.Key) + (hasFaults ? " faults" : "");
            Label((from + to) / 2, 48, to - from > 5 * label.Length ? label : "", "middle");
        }

        foreach (var measure in Measure.All)
        {
            Panel(measure.Title, [.. measure.SeriesOf(samples)], measure.IsLatency);
        }

        var alerts =
            from sample in samples
            where sample.Alerts is not null
            group (sample.At, (double)sample.Alerts!.Count) by "firing";
        Panel("Alerts", [.. alerts], isLogarithmic: false);
        for (var minute = 0; minute <= minutes; minute += minutes > 12 ? 10 : 1)
        {
            Label(X(minute * 6e7), bottom + 18, $"{minute} min", "middle");
        }

        Add("</svg>");
        return svg.ToString();

        double X(double at) => Left + ((Right - Left) * at / 6e7 / minutes);

        void Add(string line) => svg.Append(line).Append('\n');

        void Label(double x, double y, string text, string anchor = "start", string colour = "#1f2937") =>
            Add($"<text x='{x:0.#}' y='{y:0.#}' text-anchor='{anchor}' fill='{colour}'>{text}</text>");

        void Panel(string name, List<IGrouping<string, (long At, double Value)>> lines, bool isLogarithmic)
        {
            // A spike during a fault must not flatten the rest, so it is cut off at the top.
            var values = lines.SelectMany(line => line).Select(point => point.Value).Append(0).Order().ToList();
            var high = Math.Max(2, 1.1 * values[values.Count * 995 / 1000]);
            var step = 2 * Math.Pow(10, Math.Floor(Math.Log10(high / 2)));
            var most = step * Math.Ceiling(high / step);
            double[] ticks = isLogarithmic ? [0.1, 1, 10, 100, 1000] : [0, most / 2, most];
            Label(Left, top - 8, name);
            foreach (var tick in ticks)
            {
                Add($"<path d='M{Left} {Y(tick):0.#}H{Right}' stroke='#d1d5db'/>");
                Label(Left - 6, Y(tick) + 4, $"{tick}", "end");
            }

            foreach (var (at, line) in lines.Index())
            {
                var colour = _colours[at % _colours.Length];
                var times = line.Select(point => point.At).ToHashSet();
                var joined = samples
                    .Skip(1)
                    .Where((_, before) => times.Contains(samples[before].At))
                    .Select(sample => sample.At)
                    .ToHashSet();
                var path = line.Select(point =>
                    $"{(joined.Contains(point.At) ? 'L' : 'M')}{X(point.At):0.#} {Y(point.Value):0.#}"
                );
                Add($"<path fill='none' stroke='{colour}' stroke-linejoin='round' d='{string.Concat(path)}'/>");
                Label(Right + 12, top + 10 + (at * 16), line.Key, colour: colour);
            }

            top += PanelPitch;

            double Y(double value) =>
                top
                + (PanelHeight * (1 - Math.Clamp(isLogarithmic ? Math.Log10(value * 10) / 4.5 : value / most, 0, 1)));
        }
    }

    private static string NameOf(SoakPeriod period) => period.ToString().ToLowerInvariant();
}
