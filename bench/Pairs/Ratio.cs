namespace RaftCluster.Bench.Pairs;

/// <summary>The geometric mean of the ratios of pairs, with its 95 % confidence interval.</summary>
internal readonly record struct Ratio(double Mean, double Low, double High)
{
    /// <summary>With at least this many pairs, <see cref="StudentsT"/> is accurate to a thousandth.</summary>
    public const int FewestPairs = 6;

    /// <summary>Computes it from independent pairs of positive figures.</summary>
    public static Ratio Of(IReadOnlyList<(double Now, double Before)> pairs)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(pairs.Count, FewestPairs);

        // In logarithms, twice as much and half as much cancel out.
        var logarithms = pairs.Select(pair => Math.Log(pair.Now / pair.Before)).ToList();
        var mean = logarithms.Average();
        var variance = logarithms.Sum(each => (each - mean) * (each - mean)) / (pairs.Count - 1);
        var margin = StudentsT(pairs.Count - 1) * Math.Sqrt(variance / pairs.Count);
        return new Ratio(Math.Exp(mean), Math.Exp(mean - margin), Math.Exp(mean + margin));
    }

    /// <summary>
    /// The 97.5 % quantile of Student's distribution, by the series of Abramowitz and Stegun, 26.7.5.
    /// </summary>
    private static double StudentsT(double freedom) =>
        1.95996
        + (2.37227 / freedom)
        + (2.82250 / Math.Pow(freedom, 2))
        + (2.55585 / Math.Pow(freedom, 3))
        + (1.58953 / Math.Pow(freedom, 4));
}
