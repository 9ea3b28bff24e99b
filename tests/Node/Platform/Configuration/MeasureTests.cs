using CsCheck;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Tests.Node.Platform.Configuration;

/// <summary>Times and sizes as people write them.</summary>
public sealed class MeasureTests
{
    [Theory]
    [InlineData("0ms", 0)]
    [InlineData("500ms", 500)]
    [InlineData("5s", 5_000)]
    [InlineData("1.5s", 1_500)]
    [InlineData("2m", 120_000)]
    [InlineData("1h", 3_600_000)]
    [InlineData("5min", 300_000)]
    [InlineData("5 min", 300_000)]
    [InlineData(" 5s ", 5_000)]
    [InlineData("5S", 5_000)]
    [InlineData("12H", 43_200_000)]
    [InlineData("7d", 604_800_000)]
    [InlineData("1h30m", 5_400_000)]
    [InlineData("1 hour 30 minutes", 5_400_000)]
    [InlineData("1week", 604_800_000)]
    public void A_time_is_read(string text, int milliseconds)
    {
        Assert.True(Duration.TryParse(text, out var duration));
        Assert.Equal(milliseconds, duration.TotalMilliseconds);
    }

    [Theory]
    [InlineData("")]
    [InlineData("5")]
    [InlineData("s")]
    [InlineData("ms")]
    [InlineData("-5s")]
    [InlineData("+5s")]
    [InlineData(".5s")]
    [InlineData("5.s")]
    [InlineData("1.2.3s")]
    [InlineData("1,5s")]
    [InlineData("5M")]
    [InlineData("30m1h")]
    [InlineData("1h1h")]
    [InlineData("1h30")]
    [InlineData("9999999h")]
    [InlineData("99999999999999999999s")]
    [InlineData("٥s")]
    public void Malformed_duration_is_rejected(string text) => Assert.False(Duration.TryParse(text, out _));

    [Fact]
    public void A_time_reads_back_as_it_was_written() =>
        Gen.Int[0, int.MaxValue]
            .Seeded()
            .Sample(milliseconds =>
                Duration.TryParse(Duration.Format(TimeSpan.FromMilliseconds(milliseconds)), out var read)
                && read.TotalMilliseconds == milliseconds
            );

    [Theory]
    [InlineData("0", 0)]
    [InlineData("4096", 4096)]
    [InlineData("7B", 7)]
    [InlineData("64KiB", 65_536)]
    [InlineData("1MiB", 1_048_576)]
    [InlineData("1MB", 1_000_000)]
    [InlineData("2GiB", 2_147_483_648)]
    [InlineData("1.5GiB", 1_610_612_736)]
    [InlineData("1 MiB", 1_048_576)]
    [InlineData("1mib", 1_048_576)]
    [InlineData("64mb", 64_000_000)]
    [InlineData("1G", 1_073_741_824)]
    [InlineData("1Gi", 1_073_741_824)]
    [InlineData("1TiB", 1_099_511_627_776)]
    public void A_size_is_read(string text, long bytes)
    {
        Assert.True(ByteSize.TryParse(text, out var read));
        Assert.Equal(bytes, read);
    }

    [Theory]
    [InlineData("")]
    [InlineData("MiB")]
    [InlineData("-1")]
    [InlineData("1.5")]
    [InlineData("1,000")]
    [InlineData("1PiB")]
    [InlineData("99999999TiB")]
    public void Malformed_size_is_rejected(string text) => Assert.False(ByteSize.TryParse(text, out _));
}
