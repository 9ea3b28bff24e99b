using RaftCluster.Chaos.Ageing;
using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;

namespace RaftCluster.Chaos.Soak;

/// <summary>Checks that each measure levels off after the last fault. Before it, restarts would hide a leak.</summary>
internal static class LevelCheck
{
    /// <summary>In less time, caches are still filling and little history has expired.</summary>
    public const int MinMinutes = 16;

    private const int MinSamples = 8;

    private const double MaxSlowdown = 1.25;

    public static bool IsLongEnough(IReadOnlyList<SampleRecord> samples) =>
        Healed(samples) is { Count: >= MinSamples } healed
        && healed[^1].At - healed[0].At >= MinMinutes * TimeSpan.MicrosecondsPerMinute;

    public static IEnumerable<Violation> Judge(IReadOnlyList<SampleRecord> samples, Action<string> undecided)
    {
        if (!IsLongEnough(samples))
        {
            undecided($"levelling off needs {MinMinutes} minutes after the last fault, so a --time of 45m or more");
            return [];
        }

        return [.. Growths(samples, undecided).Select(each => each.Growth.Check()).OfType<Violation>()];
    }

    /// <summary>Compares each latency in the last three quarters after the faults with that before them.</summary>
    public static IEnumerable<Violation> Slowdowns(IReadOnlyList<SampleRecord> samples, Action<string> undecided)
    {
        foreach (var (measure, start, growth) in IsLongEnough(samples) ? Growths(samples, _ => { }) : [])
        {
            if (measure.IsLatency && start is null)
            {
                undecided($"{growth.Name} was not measured before the faults");
            }
            else if (measure.IsLatency && Enumerable.Range(1, 3).Max(growth.MedianOf) > MaxSlowdown * start)
            {
                yield return new(
                    Promise.AgeCostsNothing,
                    growth.Name,
                    $"at most a quarter more than the {start:0.##} before the faults",
                    growth.Medians()
                );
            }
        }
    }

    /// <summary>
    /// The series after the last fault, each with its median before the first. One with many gaps, as of a dead node,
    /// proves nothing.
    /// </summary>
    public static IEnumerable<(Measure Measure, double? Start, Growth Growth)> Growths(
        IReadOnlyList<SampleRecord> samples,
        Action<string> undecided
    )
    {
        var healed = Healed(samples);
        var baseline = samples
            .Where(sample => sample.Period == SoakPeriod.Baseline)
            .Select(sample => sample.At)
            .ToHashSet();
        foreach (var measure in healed.Count < MinSamples ? [] : Measure.All)
        {
            if (!measure.SeriesOf(samples).Any())
            {
                undecided($"{measure.Title} was never measured");
            }

            foreach (var series in measure.SeriesOf(samples))
            {
                var name = $"{measure.Title} of {series.Key}";
                var points = series.Where(point => point.At >= healed[0].At).ToList();
                if (points.Count < 0.9 * healed.Count)
                {
                    undecided($"{name} is in only {points.Count} of {healed.Count} samples after the last fault");
                    continue;
                }

                var growth = new Growth(name, measure.Noise);
                points.ForEach(point => growth.Add(point.Value));
                var start = series.Where(point => baseline.Contains(point.At)).Select(point => point.Value).ToList();
                yield return (measure, start.Count == 0 ? null : Growth.MedianOf(start), growth);
            }
        }
    }

    private static List<SampleRecord> Healed(IEnumerable<SampleRecord> samples) =>
        [.. samples.Where(sample => sample.Period >= SoakPeriod.Recovery)];
}
