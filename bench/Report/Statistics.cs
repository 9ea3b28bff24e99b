namespace RaftCluster.Bench.Report;

/// <summary>Computes the median and the spread of repeated measurements.</summary>
internal static class Statistics
{
    /// <summary>The median. For an even count, it is between the two middle values.</summary>
    /// <param name="values">At least one.</param>
    public static double Median(IEnumerable<double> values)
    {
        var sorted = values.Order().ToList();
        return (sorted[(sorted.Count - 1) / 2] + sorted[sorted.Count / 2]) / 2;
    }

    /// <summary>
    /// The distance between the minimum and the maximum, as a share of the median; 0 if the median is 0.
    /// </summary>
    /// <param name="values">At least one.</param>
    public static double Spread(IReadOnlyCollection<double> values) =>
        Median(values) is var median and not 0 ? (values.Max() - values.Min()) / median : 0;
}
