using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Tests.Node.Platform.Connections;

/// <summary>An HTTP/2 connection is charged only for the unread bytes of requests that are still open.</summary>
public sealed class UnreadBytesTests
{
    private const int BodyLength = 1 << 20;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_rest_of_a_rejected_upload_is_not_charged(bool endsBeforeHeadersAreCounted)
    {
        using var memory = new MemoryBudget("input", 16 * BodyLength).Open();
        var unread = new UnreadBytes(memory);

        if (endsBeforeHeadersAreCounted)
        {
            unread.Remove(stream: 1);
            unread.AddHeaders(stream: 1, bytes: 100, isNew: true);
        }
        else
        {
            unread.AddHeaders(stream: 1, bytes: 100, isNew: true);
            unread.Remove(stream: 1);
        }

        unread.AddBody(stream: 1, BodyLength);
        Assert.True(unread.IsReserved);

        // The same body of an open request does need a reservation.
        unread.AddHeaders(stream: 3, bytes: 100, isNew: true);
        unread.AddBody(stream: 3, BodyLength);
        Assert.False(unread.IsReserved);
    }

    [Fact]
    public void Only_a_stream_whose_request_never_began_is_forgotten()
    {
        using var memory = new MemoryBudget("input", 16 * BodyLength).Open();
        var unread = new UnreadBytes(memory);
        unread.AddHeaders(stream: 1, bytes: 100, isNew: true);
        Assert.True(unread.TryBegin(stream: 1));
        unread.AddHeaders(stream: 3, bytes: 100, isNew: true);
        unread.AddBody(stream: 3, BodyLength);
        unread.AddHeaders(stream: 5, bytes: 100, isNew: true, isLast: false);

        for (var second = 0; second < 5; second++)
        {
            unread.OnHeartbeat();
        }

        Assert.Equal((true, true, false), (unread.IsReserved, unread.IsOpen(1), unread.IsOpen(3)));
        Assert.Equal((false, true), (unread.TryBegin(stream: 3), unread.TryBegin(stream: 5)));
    }
}
