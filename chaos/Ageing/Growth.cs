using System.Globalization;
using RaftCluster.Chaos.Checks;

namespace RaftCluster.Chaos.Ageing;

/// <summary>Something that is measured again and again, and must level off.</summary>
/// <param name="name">What it is, with its unit.</param>
/// <param name="noise">How much it may rise by chance.</param>
internal sealed class Growth(string name, double noise)
{
    /// <summary>Steady growth from nothing raises the last third above the middle one by two thirds.</summary>
    private const double MaxRise = 1.15;

    private readonly List<double> _samples = [];

    public void Add(double sample) => _samples.Add(sample);

    /// <summary>Compares the last third of the samples with the middle one. In the first, caches fill.</summary>
    public Violation? Check() =>
        MedianOf(third: 2) > (MedianOf(third: 1) * MaxRise) + noise
            ? new(Promise.AgeCostsNothing, name, "that it levels off", Medians())
            : null;

    /// <inheritdoc/>
    public override string ToString() => $"{name}: {Medians()}";

    private string Medians() =>
        string.Create(CultureInfo.InvariantCulture, $"{MedianOf(0):0.#}, {MedianOf(1):0.#}, {MedianOf(2):0.#}");

    private double MedianOf(int third)
    {
        var part = _samples[(_samples.Count * third / 3)..(_samples.Count * (third + 1) / 3)];
        return part.Order().ElementAt(part.Count / 2);
    }
}
