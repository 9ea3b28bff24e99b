using RaftCluster.Bench.Pairs;

namespace RaftCluster.Tests.Bench;

public sealed class RatioTests
{
    [Fact]
    public void Machine_that_drifts_between_pairs_does_not_widen_the_interval()
    {
        var ratio = Ratio.Of([.. Enumerable.Range(1, 6).Select(slowness => (102.0 * slowness, 100.0 * slowness))]);

        Assert.All([ratio.Low, ratio.Mean, ratio.High], figure => Assert.Equal(1.02, figure, tolerance: 1e-9));
    }

    // Logarithms of 1 and -1 in turn have the mean 0, and the standard error 1 / sqrt(pairs - 1).
    [Theory]
    [InlineData(6, 2.571)]
    [InlineData(12, 2.201)]
    [InlineData(30, 2.045)]
    public void Interval_is_as_wide_as_the_table_of_Students_t_says(int pairs, double quantile)
    {
        var ratio = Ratio.Of([.. Enumerable.Range(0, pairs).Select(at => at % 2 == 0 ? (Math.E, 1.0) : (1.0, Math.E))]);

        Assert.Equal(1, ratio.Mean, tolerance: 1e-9);
        Assert.Equal(quantile, Math.Log(ratio.High) * Math.Sqrt(pairs - 1), tolerance: 0.001);
        Assert.Equal(1 / ratio.High, ratio.Low, tolerance: 1e-9);
    }
}
