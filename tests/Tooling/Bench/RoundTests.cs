using System.Collections.Concurrent;
using RaftCluster.Bench.Load;

namespace RaftCluster.Tests.Bench;

public sealed class RoundTests
{
    [Fact]
    public void Counted_round_sends_the_same_requests_for_the_same_seed()
    {
        static List<int> Of(int seed) =>
            RowsAsked(connect => Round.Send(connections: 3, connect, rows: 1_000, each: 5, seed));

        Assert.Equal(3 * 2 * 5, Of(1).Count);
        Assert.Equal(Of(1), Of(1));
        Assert.NotEqual(Of(1), Of(2));
    }

    [Fact]
    public void Sweep_covers_a_range_that_its_step_does_not_divide() =>
        Assert.Equal(
            [5, 15, 25, 35, 45, 55, 65],
            RowsAsked(connect => Round.Sweep(connections: 2, connect, first: 5, last: 66, step: 10))
        );

    private static List<int> RowsAsked(Action<Func<int, IConnection>> run)
    {
        var asked = new ConcurrentBag<int>();
        run(_ => new Recorder(asked));
        return [.. asked.Order()];
    }

    private sealed class Recorder(ConcurrentBag<int> asked) : IConnection
    {
        private readonly Queue<int> _underWay = new();

        public int Slots => 2;

        public void Send(int slot, int row)
        {
            asked.Add(row);
            _underWay.Enqueue(slot);
        }

        public Answer Receive() => new(_underWay.Dequeue(), Good: true);

        public void Dispose() => Assert.Empty(_underWay);
    }
}
