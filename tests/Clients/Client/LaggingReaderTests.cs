using RaftCluster.Client;
using RaftCluster.Tests.Cli;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Client;

/// <summary>The client's only endpoint is a follower that lacks the session's last write.</summary>
public sealed class LaggingReaderTests : IAsyncLifetime
{
    private TestNode _leader = null!;
    private TestNode _follower = null!;
    private string? _session;

    public async ValueTask InitializeAsync()
    {
        (_leader, _follower) = await TestNode.PairAsync();
        await _leader.PutAsync("k", "old");

        // A node that has never caught up is not ready, and gets no reads.
        await Eventually.HoldsAsync("it is ready", async () => (await _follower.GetAsync("/readyz")).Status == 200);
        _follower.Consensus.IsCutOff = true;
        _session = (await _leader.PutAsync("k", "new"))["Raft-Session"];
    }

    public async ValueTask DisposeAsync()
    {
        await _follower.DisposeAsync();
        await _leader.DisposeAsync();
    }

    [Fact]
    public async Task Rows_of_a_new_feed_have_the_sessions_write()
    {
        using var client = new RaftClusterClient(
            new RaftClusterOptions { Endpoints = [_follower.Self.Url], ReadFrom = ReadFrom.Listed }
        );
        client.SessionToken = _session;
        _follower.Consensus.BeforeRevisionWait = _follower.Consensus.Reconnect;

        var rows = await client.Follow(new FeedQuery { From = 0 }).FirstAsync(TestContext.Current.CancellationToken);

        Assert.Equal(_leader.Store.Applied.Revision, rows.Revision);
    }

    [Theory, InlineData("listed", 0, "old"), InlineData("Listed", 0, "old"), InlineData("near", 2, "")]
    public async Task Raftctl_reads_where_it_is_told(string from, int exitCode, string value)
    {
        // The first endpoint, which would serve the read by default, is not ready.
        await _leader.Consensus.DrainAsync(drained: true, TestContext.Current.CancellationToken);
        var prompt = new Prompt { Endpoints = $"{_leader.Self.Url},{_follower.Self.Url}", Time = new(jumps: false) };

        var exited = await prompt.RunAsync("get", "k", "--consistency", "local", "--read-from", from);

        Assert.Equal((exitCode, value), (exited, prompt.Out.Trim()));
    }
}
