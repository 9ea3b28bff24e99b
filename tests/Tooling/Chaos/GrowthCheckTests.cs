using RaftCluster.Chaos.Ageing;

namespace RaftCluster.Tests.Chaos;

/// <summary>The verdict of <c>chaos ageing</c> on a year's samples, with the noise that a run allows.</summary>
public sealed class GrowthCheckTests
{
    private const int Days = 366;

    private readonly AgeFigures _figures = new();
    private readonly Random _random = new(1);

    [Theory, InlineData(0, false), InlineData(12, true)]
    public void Memory_may_not_grow_by_a_MiB_a_month(int mebibytesPerYear, bool isViolation) =>
        Judge(_figures.Memory, isViolation, day => 200 + (mebibytesPerYear * day / Days) + Noise(3));

    [Theory, InlineData(0, false), InlineData(12, true)]
    public void Files_may_not_grow_by_one_a_month(int filesPerYear, bool isViolation) =>
        Judge(_figures.Files, isViolation, day => 40 + Math.Floor(filesPerYear * day / Days) + (day % 7));

    [Theory, InlineData(0, false), InlineData(0.001, true)]
    public void Start_may_not_take_a_millisecond_more_each_day(double secondsPerDay, bool isViolation) =>
        Judge(_figures.StartWork, isViolation, day => 0.5 + (secondsPerDay * day) + Noise(0.1));

    [Fact]
    public void Leak_that_begins_late_is_a_violation() =>
        Judge(_figures.Memory, isViolation: true, day => 100 + Math.Max(0, day - 270) + Noise(3));

    [Theory, InlineData(30), InlineData(90), InlineData(180)]
    public void Cache_that_fills_and_stays_full_is_no_violation(int daysToFill) =>
        Judge(_figures.Memory, isViolation: false, day => 100 + (64 * Math.Min(1, day / daysToFill)) + Noise(3));

    [Theory, InlineData(150), InlineData(200), InlineData(300)]
    public void Heap_that_grows_once_is_no_violation(int when) =>
        Judge(_figures.Memory, isViolation: false, day => (day < when ? 100 : 116) + Noise(3));

    [Fact]
    public void Files_that_are_compacted_each_month_are_no_violation() =>
        Judge(_figures.Bytes, isViolation: false, day => 20 + (day % 30));

    [Fact]
    public void Starts_that_a_busy_machine_delays_are_no_violation() =>
        Judge(_figures.Start, isViolation: false, day => 1 + (_random.NextDouble() < day / 1000 ? 20 : Noise(0.5)));

    private static void Judge(Growth growth, bool isViolation, Func<double, double> sampleOfDay)
    {
        for (var day = 0; day < Days; day++)
        {
            growth.Add(sampleOfDay(day));
        }

        Assert.True(isViolation == (growth.Check() is not null), growth.ToString());
    }

    private double Noise(double most) => most * ((2 * _random.NextDouble()) - 1);
}
