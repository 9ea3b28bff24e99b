using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Hosting;

namespace RaftCluster.Tests.Consensus;

/// <summary>Clocks of real nodes that jump.</summary>
public sealed class ClockJumpTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task Leader_clock_briefly_days_ahead_leaves_no_trace_in_the_log(int nodes)
    {
        await using var cluster = TestCluster.Make(nodes);
        var clocks = new Dictionary<string, JumpingTime>(StringComparer.Ordinal);
        foreach (var member in cluster.Members)
        {
            cluster.Time = clocks[member.Id] = new JumpingTime();
            await cluster.StartAsync(member.Id);
        }

        var leader = await cluster.LeaderAsync(Cancellation);
        await WriteAsync(leader, "before");
        foreach (var days in (int[])[3, -3, 0])
        {
            clocks[leader.Status.Self.Id].Ahead = TimeSpan.FromDays(days);
            await WriteAsync(leader, $"{days} days");
            var applied = cluster.Rows(leader.Status.Self.Id).Applied;
            Assert.InRange(
                DateTimeOffset.UtcNow - DateTimeOffset.UnixEpoch.AddMicroseconds(applied.Time),
                TimeSpan.FromSeconds(-1),
                TimeSpan.FromSeconds(30)
            );
        }
    }

    [Fact]
    public async Task A_node_that_starts_a_day_ahead_beside_one_other_takes_its_time()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        var right = await cluster.LeaderAsync(Cancellation);
        var others = cluster.Running.Where(id => id != right.Status.Self.Id).ToArray();
        await cluster.StopAsync(others[0]);
        await cluster.StopAsync(others[1]);
        cluster.Time = new JumpingTime { Ahead = TimeSpan.FromDays(1) };
        await cluster.StartAsync(others[0]);
        while (await cluster.LeaderAsync(Cancellation) is var leader && leader != cluster[others[0]])
        {
            _ = await leader.HandOverAsync(others[0], Cancellation);
        }

        await WriteAsync(cluster[others[0]], "a");

        var written = DateTimeOffset.UnixEpoch.AddMicroseconds(cluster.Rows(others[0]).Applied.Time);
        Assert.InRange(written - DateTimeOffset.UtcNow, TimeSpan.FromHours(-1), TimeSpan.FromHours(1));
    }

    private static async Task WriteAsync(ConsensusNode leader, string value) =>
        Assert.IsType<Proposal.Done>(
            await leader.ProposeAsync(TestCluster.Put("a", value), Durability.Quorum, Cancellation)
        );

    private sealed class JumpingTime : TimeProvider
    {
        private long _ahead;

        public TimeSpan Ahead
        {
            set => Interlocked.Exchange(ref _ahead, value.Ticks);
        }

        public override DateTimeOffset GetUtcNow() =>
            base.GetUtcNow() + TimeSpan.FromTicks(Interlocked.Read(ref _ahead));
    }
}
