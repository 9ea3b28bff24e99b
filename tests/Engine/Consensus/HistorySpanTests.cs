using RaftCluster.Node.Consensus.Transport;

namespace RaftCluster.Tests.Consensus;

/// <summary>Which two nodes can't be of one history.</summary>
public sealed class HistorySpanTests
{
    [Theory]
    [InlineData(0, 0, false)] // Empty, or of an older version.
    [InlineData(50, 50, false)]
    [InlineData(50, 99, false)]
    [InlineData(0, 50, false)] // Its rows came by a snapshot.
    [InlineData(0, 99, false)]
    [InlineData(0, 49, true)] // Its rows are older than the first write.
    [InlineData(40, 99, true)]
    [InlineData(60, 60, true)]
    public void Only_another_history_contradicts(long began, long reached, bool contradicts)
    {
        var (own, other) = (new HistorySpan(50, 70), new HistorySpan(began, reached));
        Assert.Equal((contradicts, contradicts), (own.Contradicts(other), other.Contradicts(own)));
    }

    [Theory]
    [InlineData(2, 2, false)] // It lags.
    [InlineData(2, 3, true)]
    [InlineData(0, 3, false)] // The first write came in a snapshot, so its index is unknown.
    public void No_write_at_the_first_writes_index_contradicts(long before, long unwritten, bool contradicts)
    {
        var (own, other) = (new HistorySpan(50, 70, before), new HistorySpan(0, 0, unwritten));
        Assert.Equal((contradicts, contradicts), (own.Contradicts(other), other.Contradicts(own)));
    }
}
