using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Replication.Leaderless;

namespace RaftCluster.Tests.Node.Replication.Leaderless;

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
}
