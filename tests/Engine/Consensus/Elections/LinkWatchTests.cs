using System.Net.Sockets;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Elections;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Tests.Consensus.StockDefects.Scripted;

namespace RaftCluster.Tests.Consensus.Elections;

public sealed class LinkWatchTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(SocketError.TimedOut, false, "lost")]
    [InlineData(SocketError.HostNotFound, false, "the name 127.0.0.1 does not resolve")]
    [InlineData(SocketError.TimedOut, true, null)]
    public async Task Link_is_down_after_three_failures_to_connect(SocketError error, bool isSent, string? reason)
    {
        var members = Members.Of(2);
        var failure = new PeerUnavailableException("lost", new SocketException((int)error)) { IsSent = isSent };
        using var link = new ScriptedPeer();
        var options = new ConsensusOptions
        {
            Self = members[0],
            Members = [.. members],
            ClusterId = 1,
        };
        var table = Members.Table(options, member => member.Id == "n2" ? link : null);
        table.Replace(table.BuildFor(ClusterConfiguration.Initial(members)));
        await using var watch = new LinkWatch(table, TimeProvider.System, NullLogger.Instance);

        List<string?> seen = [];
        foreach (var result in (Exception?[])[failure, failure, failure, null, failure])
        {
            link.ConfirmFailure = result;
            await watch.ProbeAsync(Cancellation);
            seen.Add(watch.FailureOf(table.Find("n2")!));
        }

        Assert.Equal([null, null, reason, null, null], seen);
    }

    [Fact, Long]
    public async Task Status_shows_a_link_until_it_works_again()
    {
        await using var cluster = await TestCluster.StartAsync(3);
        string? Failure() => cluster["n2"].Status.Members.Single(each => each.Member.Id == "n3").LinkFailure;

        await cluster.StopAsync("n3");
        await Eventually.HoldsAsync("the link is down", () => Task.FromResult(Failure() is not null));
        await cluster.StartAsync("n3");
        await Eventually.HoldsAsync("the link is up", () => Task.FromResult(Failure() is null));
    }
}
