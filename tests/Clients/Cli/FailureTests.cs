using RaftCluster.Cli;
using RaftCluster.Client;

namespace RaftCluster.Tests.Cli;

public sealed class FailureTests
{
    [Theory]
    [InlineData(429, "rate-limited", "The caller has reached its limit.")]
    [InlineData(429, null, "There are too many requests.")]
    [InlineData(503, "not-home", "The write depends on another site")]
    [InlineData(503, "no-leader", "A majority of the nodes must be running")]
    public void Hint_of_exit_code_4_names_why_the_request_was_not_served(int status, string? code, string hint)
    {
        var problem = new Problem { Status = status, Code = code };

        var failure = Failure.Of(new ClusterUnavailableException(problem, endpoint: null));

        Assert.NotNull(failure);
        Assert.Equal(ExitCodes.Unavailable, failure.ExitCode);
        Assert.StartsWith(hint, failure.Hint, StringComparison.Ordinal);
    }

    [Fact]
    public void Hints_of_a_session_name_the_links_and_its_file()
    {
        var late = new Problem
        {
            Status = 503,
            Code = "not-caught-up",
            Detail = "what it has seen at the site eu",
        };
        var ended = new Problem
        {
            Status = 400,
            Code = "malformed",
            Field = "Raft-Session",
        };

        var ofLate = Failure.Of(new ClusterUnavailableException(late, endpoint: null));
        var ofEnded = Failure.Of(new RaftClusterException(ended, endpoint: null));

        Assert.Contains("raftctl site list", ofLate?.Hint, StringComparison.Ordinal);
        Assert.Contains("empty that file", ofEnded?.Hint, StringComparison.Ordinal);
    }
}
