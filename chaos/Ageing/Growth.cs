using System.Globalization;
using RaftCluster.Chaos.Checks;

namespace RaftCluster.Chaos.Ageing;

/// <summary>Something that is measured again and again, and must level off.</summary>
/// <param name="name">What it is, with its unit.</param>
/// <param name="noise">How much it may rise from one quarter of the run to the next, however steady it is.</param>
internal sealed class Growth(string name, double noise)
{
    /// <summary>A heap or a pool of threads may grow once, by this part of its size.</summary>
    private const double MaxStep = 0.25;

    private readonly List<double> _samples = [];

    public string Name => name;

    public void Add(double sample) => _samples.Add(sample);

    /// <summary>
    /// Compares the medians of the last three quarters of the samples. In the first, caches fill. Two rises in a row
    /// are a leak, however large the value is beside them. So is a large one at the end, of a leak that began late.
    /// </summary>
    public Violation? Check()
    {
        var (second, third, last) = (MedianOf(quarter: 1), MedianOf(quarter: 2), MedianOf(quarter: 3));
        var chance = Math.Max(noise, Scatter());
        var keepsRising = third - second > chance && last - third > chance;
        return keepsRising || last - third > (third * MaxStep) + chance
            ? new(Promise.AgeCostsNothing, name, "that it levels off", Medians())
            : null;
    }

    /// <inheritdoc/>
    public override string ToString() => $"{name}: {Medians()}";

    /// <summary>
    /// About two standard errors of the difference of two medians. It goes by the changes from one sample to the next,
    /// so a trend does not excuse itself.
    /// </summary>
    private double Scatter()
    {
        var changes = _samples.Zip(_samples.Skip(1), (before, after) => after - before).Skip(_samples.Count / 4);
        var usual = MedianOf(changes);
        return 4 * MedianOf(changes.Select(change => Math.Abs(change - usual))) / Math.Sqrt(_samples.Count / 4.0);
    }

    public string Medians() =>
        string.Join(
            ", ",
            Enumerable.Range(0, 4).Select(quarter => MedianOf(quarter).ToString("0.##", CultureInfo.InvariantCulture))
        );

    public double MedianOf(int quarter) =>
        MedianOf(_samples[(_samples.Count * quarter / 4)..(_samples.Count * (quarter + 1) / 4)]);

    public static double MedianOf(IEnumerable<double> values)
    {
        var sorted = values.Order().ToList();
        return (sorted[(sorted.Count - 1) / 2] + sorted[sorted.Count / 2]) / 2;
    }
}
