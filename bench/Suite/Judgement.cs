using RaftCluster.Bench.Report;

namespace RaftCluster.Bench.Suite;

/// <summary>The verdict on a row of the results table.</summary>
internal enum Verdict
{
    /// <summary>Every condition holds.</summary>
    Reached,

    /// <summary>A condition does not hold.</summary>
    Missed,

    /// <summary>The repeats do not agree, and the machine may be why.</summary>
    TooNoisy,

    /// <summary>One of the products was not measured.</summary>
    NotCompared,
}

/// <summary>One target that a row of the results table must meet.</summary>
/// <param name="What">Of which figure.</param>
/// <param name="Ratio">This product's value divided by etcd's.</param>
/// <param name="Bound">The bound for the ratio.</param>
/// <param name="IsLeast">Whether it must be at least that; at most, otherwise.</param>
/// <param name="Repeats">The ratio of every repeat by itself.</param>
internal sealed record Condition(string What, double Ratio, double Bound, bool IsLeast, IReadOnlyList<double> Repeats)
{
    /// <summary>With fewer repeats than this, they may agree by chance.</summary>
    public const int EnoughRepeats = 3;

    /// <summary>Whether it holds.</summary>
    public bool Holds => Of(Ratio);

    /// <summary>
    /// Whether all repeats agree. Then noise, which affects both products, has not decided the result.
    /// </summary>
    public bool IsSure => Repeats.Count >= EnoughRepeats && Repeats.All(ratio => Of(ratio) == Holds);

    private bool Of(double ratio) => IsLeast ? ratio >= Bound : ratio <= Bound;
}

/// <summary>A row of the results table, with its samples and its verdict.</summary>
/// <param name="Row">The row.</param>
/// <param name="Ours">This product's samples.</param>
/// <param name="Etcd">etcd's.</param>
/// <param name="Conditions">
/// What is wanted, the row's own figure first; none when one of the products was not measured.
/// </param>
/// <param name="Complaints">What was wrong with the machine.</param>
internal sealed record Judgement(
    SuiteRow Row,
    IReadOnlyList<Sample> Ours,
    IReadOnlyList<Sample> Etcd,
    IReadOnlyList<Condition> Conditions,
    IReadOnlyList<string> Complaints
)
{
    /// <summary>
    /// Repeats of one product further apart than this say more about the machine than about the product.
    /// </summary>
    public const double MostSpread = 0.25;

    /// <summary>The ratio of the row's own figure; null when one of the products was not measured.</summary>
    public double? Ratio => Conditions.Count > 0 ? Conditions[0].Ratio : null;

    /// <summary>
    /// Whether the machine was noisy, according to its probes or to the spread of a product's repeats.
    /// </summary>
    /// <remarks>Election times are random, so their spread says nothing about the machine.</remarks>
    public bool IsNoisy =>
        Complaints.Count > 0 || (Row is not GapRow && Math.Max(Spread(Ours), Spread(Etcd)) > MostSpread);

    /// <summary>What follows.</summary>
    /// <remarks>Even on a noisy machine, a condition is decided if all repeats agree on it.</remarks>
    public Verdict Verdict =>
        Conditions switch
        {
            [] => Verdict.NotCompared,
            _ when Conditions.Any(condition => !condition.Holds && (condition.IsSure || !IsNoisy)) => Verdict.Missed,
            _ when IsNoisy && Conditions.Any(condition => !condition.IsSure) => Verdict.TooNoisy,
            _ => Verdict.Reached,
        };

    /// <summary>Checks a row.</summary>
    public static Judgement Of(SuiteRow row, IReadOnlyCollection<Sample> samples, IReadOnlyList<string> complaints)
    {
        var ours = samples
            .Where(sample => sample.Row == row.Name && sample.Product == Sample.Ours)
            .OrderBy(sample => sample.Repeat)
            .ToList();
        var etcd = samples
            .Where(sample => sample.Row == row.Name && sample.Product == Sample.Etcd)
            .OrderBy(sample => sample.Repeat)
            .ToList();
        return new Judgement(
            row,
            ours,
            etcd,
            ours.Count > 0 && etcd.Count > 0 ? [.. ConditionsOf(row, ours, etcd)] : [],
            complaints
        );
    }

    /// <summary>How far a product's repeats differ, as a share of their median.</summary>
    public static double Spread(IReadOnlyList<Sample> samples) =>
        samples.Count == 0 ? 0 : Statistics.Spread([.. samples.Select(sample => sample.Value)]);

    private static IEnumerable<Condition> ConditionsOf(SuiteRow row, List<Sample> ours, List<Sample> etcd)
    {
        if (row.Better == Better.LowerThanBest)
        {
            var best = etcd.Min(sample => sample.Value);
            yield return new Condition(
                "median beside its best",
                Statistics.Median(ours.Select(sample => sample.Value)) / best,
                row.Factor,
                IsLeast: false,
                [.. ours.Select(sample => sample.Value / best)]
            );
            yield break;
        }

        yield return Pairs("median", row.Factor, row.Better == Better.Higher, ours, etcd, sample => sample.Value);
        switch (row)
        {
            case LoadRow:
                if (row is LoadRow { WithMedian: true })
                {
                    // Strictly lower: the histogram distinguishes times that differ by 1/32.
                    yield return Pairs("p50", 1 - (1 / 64d), isLeast: false, ours, etcd, sample => sample.P50!.Value);
                }

                yield return Pairs("p99", 1, isLeast: false, ours, etcd, sample => sample.P99!.Value);
                break;
            case GapRow { WithWorst: true }:
                var worst = etcd.Max(sample => sample.Value);
                yield return new Condition(
                    "worst",
                    ours.Max(sample => sample.Value) / worst,
                    row.Factor,
                    IsLeast: false,
                    [.. ours.Select(sample => sample.Value / worst)]
                );
                break;
        }
    }

    private static Condition Pairs(
        string what,
        double bound,
        bool isLeast,
        List<Sample> ours,
        List<Sample> etcd,
        Func<Sample, double> figure
    ) =>
        new(
            what,
            Statistics.Median(ours.Select(figure)) / Statistics.Median(etcd.Select(figure)),
            bound,
            isLeast,
            [
                .. ours.Join(
                    etcd,
                    sample => sample.Repeat,
                    sample => sample.Repeat,
                    (one, other) => figure(one) / figure(other)
                ),
            ]
        );
}
