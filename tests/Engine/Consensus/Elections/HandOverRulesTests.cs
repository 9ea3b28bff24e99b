using RaftCluster.Node.Consensus.Voting;

namespace RaftCluster.Tests.Consensus.Elections;

/// <summary>When the leader n1 hands over by itself. It checks once a second.</summary>
public sealed class HandOverRulesTests
{
    private readonly HandOverRules _rules = new(firstWait: TimeSpan.FromSeconds(5));
    private int _now;

    // Each voter is its priority, and then: ? is unhealthy, - has a low disk, < lacks an entry, / misses a voter.
    [Theory]
    [InlineData("100 100 100", null, 0)]
    [InlineData("0 0 0", null, 0)]
    [InlineData("200 100 100", null, 0)]
    [InlineData("100 200 300", "n3", 5)]
    [InlineData("100 200 300?", "n2", 5)]
    [InlineData("100 200- 100", null, 0)]
    [InlineData("100 200< 100", null, 0)]
    [InlineData("100 200 300/", "n2", 5)]
    [InlineData("100/ 200/ 100?", "n2", 5)]
    [InlineData("100- 100/ 100/", "n2", 1)]
    [InlineData("0 0 1", "n3", 1)]
    [InlineData("200- 0 100", "n3", 1)]
    [InlineData("200- 0 0", "n2", 1)]
    [InlineData("100- 100 100-", null, 0)]
    [InlineData("100- 100 100?", null, 0)]
    [InlineData("100- 100", null, 0)]
    [InlineData("100- 100- 100 100 100", "n3", 1)]
    public void Priorities_health_and_disks_decide(string voters, string? successor, int seconds) =>
        Assert.Equal((successor, seconds), Run(voters));

    [Fact]
    public void Each_attempt_doubles_the_wait_until_it_is_forgotten()
    {
        Assert.Equal([5, 10, 20, 40, 80, 160, 160], Enumerable.Range(1, 7).Select(term => Run("1 2 1", term).Seconds));

        _now += 600;
        Assert.Equal(5, Run("1 2 1", term: 8).Seconds);
    }

    [Fact]
    public void Relapse_restarts_and_doubles_the_wait()
    {
        Assert.Null(Run("1 2 1", limit: 4).Successor);
        Assert.Null(Run("1 2? 1", limit: 1).Successor);

        Assert.Equal(("n2", 10), Run("1 2 1"));
    }

    [Fact]
    public void Health_in_an_earlier_term_does_not_count()
    {
        Assert.Null(Run("1 2 1", limit: 4).Successor);

        Assert.Equal(("n2", 5), Run("1 2 1", term: 3));
    }

    private (string? Successor, int Seconds) Run(string voters, long term = 1, int limit = 300)
    {
        VoterView[] views =
        [
            .. voters
                .Split(' ')
                .Select(
                    (word, at) =>
                        new VoterView(
                            $"n{at + 1}",
                            int.Parse(
                                word.TrimEnd('?', '-', '<', '/'),
                                System.Globalization.CultureInfo.InvariantCulture
                            ),
                            IsHealthy: !word.EndsWith('?'),
                            Match: word.EndsWith('<') ? 9 : 10,
                            IsDiskLow: word.EndsWith('-'),
                            Reach: voters.Count(char.IsWhiteSpace) - (word.EndsWith('/') ? 1 : 0)
                        )
                ),
        ];
        for (var seconds = 0; seconds < limit; seconds++)
        {
            if (_rules.ChooseSuccessor(term, views[0], views[1..], TimeSpan.FromSeconds(_now++)) is { } successor)
            {
                return (successor, seconds);
            }
        }

        return (null, 0);
    }
}
