using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

public sealed class IsolatedWritesTests
{
    [Theory]
    [InlineData(5, true)]
    [InlineData(20, true)]
    [InlineData(30, true)]
    [InlineData(31, false)]
    public async Task Drop_saves_rows_unless_a_confirmation_follows_them_all(long confirmedAt, bool isSaved)
    {
        await using var copies = TestCopies.Start(1);
        var node = copies[1];
        await node.PutAsync("late", """{"a":1}""");
        var table = node.Node.Local.Open().Tables.States.Keys.Single();
        var isolated = new IsolatedWrites(node.Node.Local, NullLogger.Instance);
        isolated.Track(table, stampedAt: 10, sentAt: 10);
        isolated.Track(table, stampedAt: 8, sentAt: 30);

        isolated.ConfirmTableExisted(table, confirmedAt);
        isolated.SaveDropped(table);

        Assert.Equal(isSaved, node.LostKeys.Contains("late"));
    }

    [Fact]
    public async Task Drop_saves_a_retry_that_was_sent_after_the_last_confirmation()
    {
        await using var copies = TestCopies.Start(2);
        var node = copies[1];
        var retry = new RequestedWrite { Value = "{}"u8.ToArray(), Retry = RetryInfo.Parse("true; age=3600000") };
        copies[2].IsAway = true;
        node.Time.Ahead = TimeSpan.FromMinutes(30);
        Assert.IsType<RowOutcome.Written>(await node.WriteAsync("retried", retry, new RowOptions(W: 1)));

        // A comparison that began with the clock still ahead would rightly confirm the retry.
        node.Time.Ahead = TimeSpan.Zero;
        await Eventually.HoldsAsync(
            "the folder knows",
            () => node.Node.Local.Open().FindMetadata(MetadataKeys.Isolated).Length > 0
        );

        // By the clock, this write begins after the retry's first attempt, and before the retry.
        copies[2].IsAway = false;
        await Eventually.HoldsAsync(
            "a majority has a write",
            async () => await node.PutAsync("confirming", "{}") is RowOutcome.Written
        );
        node.Drop();

        await Eventually.HoldsAsync("the table is gone", () => node.Node.Local.Open().Tables.States.IsEmpty);
        Assert.Contains("retried", node.LostKeys);
    }
}
