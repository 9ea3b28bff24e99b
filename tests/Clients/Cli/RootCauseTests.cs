using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>The reason that status and doctor give for a silent node.</summary>
public sealed class RootCauseTests
{
    [Fact]
    public void A_timeout_is_named_instead_of_the_closed_stream_below_it() =>
        Assert.Equal(
            "it did not respond in time",
            RootCause.Of(new IOException("outer", new TimeoutException("late", new ObjectDisposedException("stream"))))
        );

    [Fact]
    public void Another_failure_is_named_by_its_innermost_message() =>
        Assert.Equal(
            "Connection refused",
            RootCause.Of(new HttpRequestException("outer", new IOException("Connection refused")))
        );
}
