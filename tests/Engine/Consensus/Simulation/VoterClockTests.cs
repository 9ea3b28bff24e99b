using RaftCluster.Node.Consensus;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>Real clocks in virtual time. Any read replica and at most one voter have a wrong wall clock.</summary>
public sealed class VoterClockTests
{
    private static readonly DateTimeOffset _start = new(2027, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(30);

    [Fact]
    public void Every_node_keeps_the_time_of_most_voters() => Assert.Empty(Violations());

    [Fact, Long]
    public async Task Real_leader_ignores_the_clocks_of_its_learners()
    {
        await using var cluster = await TestCluster.StartAsync(1);
        cluster.Time = new TwoDaysAhead();
        await cluster.JoinAsync("n2", Promotion.Never, TestContext.Current.CancellationToken);
        await cluster.JoinAsync("n3", Promotion.Never, TestContext.Current.CancellationToken);

        await Eventually.HoldsAsync(
            "the leader has heard both",
            () => Task.FromResult(cluster["n1"].Status.Members.All(member => member.MatchIndex > 0))
        );

        Assert.InRange(cluster["n1"].Clock.Error.TotalDays, -1, 1);
    }

    internal static IEnumerable<string> Violations() => Enumerable.Range(1, 40).Select(Run).OfType<string>();

    private static string? Run(int seed)
    {
        var random = new Random(seed);
        var voters = 1 + (2 * random.Next(3));
        var error = TimeSpan.FromDays(random.Next(2) == 0 ? 2 : -2);
        int[] nodes = [.. Enumerable.Range(0, voters + random.Next(1, 8))];
        var machines = Array.ConvertAll(nodes, _ => new ClusterClockTests.Clocks(_start));
        Array.ForEach(machines[voters..], machine => machine.Jump(random.Next(5) > 0 ? error : TimeSpan.Zero));
        var clocks = Array.ConvertAll(nodes, Start);
        var jumpsAt = voters > 1 ? random.Next(2, 60) : int.MaxValue;
        for (var minute = 1; minute <= 30; minute++)
        {
            Array.ForEach(machines, machine => machine.Pass(TimeSpan.FromMinutes(1)));
            machines[0].Jump(minute == jumpsAt ? error : TimeSpan.Zero);
            if (minute < jumpsAt && random.Next(nodes.Length * 3) is var restarted && restarted < nodes.Length)
            {
                clocks[restarted] = Start(restarted);
            }

            random.Shuffle(nodes);
            foreach (var node in nodes)
            {
                // Voters hear everybody. A replica hears only the leader, which is the voter whose clock may jump.
                foreach (var other in nodes.Where(other => other != node && (node < voters || other == 0)))
                {
                    var (name, sentAt) = (History.NameOf(other), machines[node].GetTimestamp());
                    clocks[node].Observe(name, clocks[other].Wall, sentAt, clocks[other].Confirmed);
                }

                if (clocks[node].GetUtcNow() - _start.AddMinutes(minute) is var off && off.Duration() > _limit)
                {
                    return $"seed {seed}, minute {minute}: {History.NameOf(node)} is off by {off}";
                }
            }
        }

        return null;

        ClusterClock Start(int node) =>
            new(machines[node], _limit)
            {
                IsVoter = name => History.NumberOf(name) < voters,
                LocalVotes = () => node < voters,
            };
    }

    private sealed class TwoDaysAhead : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow().AddDays(2);
    }
}
