using RaftCluster.Client;

namespace RaftCluster.Tests.Client;

public sealed class SessionTests : IDisposable
{
    private readonly VirtualTime _time = new();
    private readonly Script _script = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _script.Dispose();

    [Fact]
    public async Task A_writes_token_goes_with_the_next_session_read_and_with_no_other()
    {
        using var client = _script
            .Json(200, """{"revision":7,"version":1}""", ("Raft-Session", "token-7"), ("Raft-Revision", "7"))
            .Answer(404)
            .Answer(404)
            .Client(_time);

        _ = await client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation);
        _ = await client.GetAsync("a", new() { Consistency = Consistency.Session }, Cancellation);
        _ = await client.GetAsync("a", new() { Consistency = Consistency.Local }, Cancellation);

        Assert.Equal("token-7", client.SessionToken);
        Assert.Equal("session", _script.Requests[1].Header("Raft-Consistency"));
        Assert.Equal("token-7", _script.Requests[1].Header("Raft-Session"));
        Assert.Null(_script.Requests[2].Header("Raft-Session"));
    }

    [Fact]
    public async Task A_lagging_node_does_not_take_an_adopted_token_back()
    {
        using var client = _script
            .Json(200, """{"revision":51,"version":1}""", ("Raft-Session", At(51)), ("Raft-Revision", "51"))
            .Json(200, """{"revision":63,"version":1}""", ("Raft-Session", At(63)), ("Raft-Revision", "63"))
            .Client(_time);
        client.SessionToken = At(52);

        _ = await client.Table("carts").PutAsync("a", "{}"u8.ToArray(), cancellation: Cancellation);
        Assert.Equal(At(52), client.SessionToken);
        _ = await client.Table("carts").PutAsync("a", "{}"u8.ToArray(), cancellation: Cancellation);
        Assert.Equal(At(63), client.SessionToken);

        static string At(long revision) =>
            new RaftCluster.Node.Core.Consistency.SessionToken(ClusterId: 7, Epoch: 1, revision).ToString();
    }

    // "b3 a5" is a session at revision 3 of the site b, which has seen revision 5 of the site a.
    [Theory]
    [InlineData("a5", "a6", "a6")]
    [InlineData("a5", "a4", "a5")]
    [InlineData("a5", "b3 a5", "b3 a5")]
    [InlineData("b3 a5", "b3 a6", "b3 a6")]
    [InlineData("b3 a5", "b4 a6", "b4 a6")]
    [InlineData("b3 a5", "b4 a4", "b4 a5")]
    [InlineData("b3 a5", "a4", "a5 b3")]
    public async Task Cookies_session_keeps_the_newest_of_each_site_after_a_rejection(
        string cookie,
        string told,
        string kept
    )
    {
        using var client = _script
            .Problem(
                412,
                "precondition-failed",
                "not-applied",
                false,
                ("Raft-Session", Of(told)),
                ("Raft-Revision", told[1..2])
            )
            .Client(_time);
        var session = new ClientSession(Of(cookie));

        await client.Table("t").PutAsync("a", "{}"u8.ToArray(), new() { Session = session }, Cancellation);

        Assert.Equal(Of(kept), session.Token);

        static string Of(string sites) =>
            string.Concat(
                from site in sites.Split(' ')
                select new RaftCluster.Node.Core.Consistency.SessionToken(site[0], Epoch: 1, site[1] - '0')
                {
                    Site = new(site[0], site[0], site[1] - '0', Time: 1),
                }
            );
    }

    [Fact]
    public async Task An_answer_from_further_back_does_not_take_the_token_back()
    {
        using var client = _script
            .Json(200, """{"revision":7,"version":1}""", ("Raft-Session", "token-7"), ("Raft-Revision", "7"))
            .Answer(404, "", ("Raft-Session", "token-5"), ("Raft-Revision", "5"))
            .Answer(404, "", ("Raft-Session", "token-9"), ("Raft-Revision", "9"))
            .Client(_time);
        var local = new ReadOptions { Consistency = Consistency.Local };

        _ = await client.PutAsync("a", "v"u8.ToArray(), cancellation: Cancellation);
        _ = await client.GetAsync("a", local, Cancellation);
        Assert.Equal("token-7", client.SessionToken);
        _ = await client.GetAsync("a", local, Cancellation);
        Assert.Equal("token-9", client.SessionToken);
    }

    [Fact]
    public async Task A_token_from_elsewhere_stays_until_a_response_is_certainly_newer()
    {
        using var client = _script
            .Answer(
                200,
                "v",
                ("ETag", "\"1\""),
                ("Raft-Version", "1"),
                ("Raft-Session", "token-5"),
                ("Raft-Revision", "5")
            )
            .Answer(
                200,
                "v",
                ("ETag", "\"1\""),
                ("Raft-Version", "1"),
                ("Raft-Session", "token-9"),
                ("Raft-Revision", "9")
            )
            .Client(_time);
        client.SessionToken = "from-elsewhere";

        _ = await client.GetAsync("a", new() { Consistency = Consistency.Local }, Cancellation);
        Assert.Equal("from-elsewhere", client.SessionToken);
        _ = await client.GetAsync("a", new() { Consistency = Consistency.Session }, Cancellation);
        Assert.Equal("from-elsewhere", _script.Requests[1].Header("Raft-Session"));
        Assert.Equal("token-9", client.SessionToken);
    }

    [Fact]
    public async Task Tokens_observed_at_once_leave_the_newest()
    {
        var keeper = new SessionTracker();
        await Parallel.ForAsync(
            0,
            1_000,
            Cancellation,
            (revision, _) =>
            {
                keeper.Observe($"token-{revision}", revision, advances: true);
                return ValueTask.CompletedTask;
            }
        );

        Assert.Equal("token-999", keeper.Token);
    }
}
