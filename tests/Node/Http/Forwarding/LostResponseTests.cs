using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Http.Forwarding;

/// <summary>A follower finishes a write without an idempotency key, although its leader never responds.</summary>
public sealed class LostResponseTests : IAsyncLifetime
{
    private const string Json = "Content-Type: application/json";
    private const string Add = """{"op":"add","key":"n","by":1}""";
    private const string Upload = """
        {"writes":[{"id":"w","rows":[{"table":"t","key":"b","base":null,"value":{"n":1}}]}]}
        """;

    private readonly TaskCompletionSource _frozen = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource _thawed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private TestNode _leader = null!;
    private TestNode _follower = null!;

    public async ValueTask InitializeAsync()
    {
        (_leader, _follower) = await TestNode.PairAsync(options => options with { Wait = TimeSpan.FromMinutes(30) });
        _follower.Consensus.Attempts = new AttemptTracker(() => _follower.Store.Applied.Index, TimeProvider.System);
        await _leader.SendAsync("PUT", "/v1/tables/t", "{}", Json);
        await _leader.SendAsync("PUT", "/v1/tables/t/rows/a", "{}", Json);
    }

    public async ValueTask DisposeAsync()
    {
        _thawed.SetResult();
        await _follower.DisposeAsync();
        await _leader.DisposeAsync();
    }

    [Theory]
    [InlineData("PUT", "/v1/kv/a", "1", 201, true)]
    [InlineData("PUT", "/v1/kv/a", "1", 201, false)]
    [InlineData("DELETE", "/v1/tables/t/rows/a", null, 200, true)]
    [InlineData("PATCH", "/v1/tables/t/rows/a", """{"b":1}""", 200, true)]
    [InlineData("POST", "/v1/tables/t/rows", "{}", 201, true)]
    [InlineData("POST", "/v1/txn", $$"""{"then":[{{Add}}]}""", 200, true)]
    [InlineData("POST", "/v1/uploads", Upload, 200, true)]
    [InlineData("POST", "/v1/uploads", Upload, 200, false)]
    public async Task Write_at_a_frozen_leader_is_applied_once(
        string method,
        string target,
        string? body,
        int status,
        bool isCommitted
    )
    {
        var before = _follower.Store.Applied.Revision;
        _leader.Consensus.BeforeProposal = isCommitted ? null : FreezeAsync;
        _leader.Consensus.AfterProposal = FreezeAsync;

        var response = await FailOverDuringAsync(_follower.SendAsync(method, target, body, body is null ? [] : [Json]));

        Assert.Equal((status, before + 1), (response.Status, _follower.Store.Applied.Revision));
        Assert.Null(response["Raft-Replayed"]);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Release_at_a_frozen_leader_frees_the_lock(bool isCommitted)
    {
        await _leader.SendAsync("PUT", "/v1/locks/a?owner=x&ttl=1h");
        _leader.Consensus.BeforeProposal = isCommitted ? null : FreezeAsync;
        _leader.Consensus.AfterProposal = FreezeAsync;

        var response = await FailOverDuringAsync(_follower.SendAsync("DELETE", "/v1/locks/a?owner=x"));

        Assert.Equal(200, response.Status);
        Assert.Null(_follower.Services.Locks.Queue.Read("a").Row);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task Waiter_leaves_the_queue_of_a_frozen_leader(int committedEntries)
    {
        await _leader.SendAsync("PUT", "/v1/locks/a?owner=x&ttl=1h");
        var wait = Transaction.Of(new Operation.AcquireLock("a", "y", TtlMs: 3_600_000, Queue: true, Guards: []));
        _ = await _leader.Consensus.ProposeAsync(
            EntryCodec.EncodeTransaction(wait),
            Durability.Quorum,
            TestContext.Current.CancellationToken
        );
        var committed = 0;
        _leader.Consensus.AfterProposal = () => ++committed == committedEntries ? FreezeAsync() : Task.CompletedTask;

        var response = await FailOverDuringAsync(_follower.SendAsync("DELETE", "/v1/locks/a?owner=y"));

        var row = _follower.Services.Locks.Queue.Read("a").Row!;
        Assert.Equal((200, "x", 0), (response.Status, row.Holder?.Owner, row.Waiters.Length));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Partly_committed_batch_goes_on_with_its_remainder(bool followerLeads)
    {
        var proposed = 0;
        _leader.Consensus.BeforeProposal = () => ++proposed == 2 ? FreezeAsync() : Task.CompletedTask;
        _follower.Consensus.ForwardsProposals = true;
        var batch = $$"""{"items":[{"op":"delete","table":"none","key":"a"},{{Add}},{{Add}}]}""";

        var response = await FailOverDuringAsync(_follower.SendAsync("POST", "/v1/batch", batch, Json), followerLeads);

        var items = response.Json.GetProperty("items").EnumerateArray().ToList();
        Assert.Equal(404, items[0].GetProperty("status").GetInt32());
        Assert.Equal([1, 2], items.Skip(1).Select(item => item.GetProperty("value").GetInt32()));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Forwarded_batch_outlasts_a_leadership_transfer(bool isTransferred)
    {
        var proposed = 0;
        _leader.Consensus.LeadsSoon = true;
        _leader.Consensus.Answer = _ =>
        {
            if (++proposed == 3 && isTransferred)
            {
                Elect(_follower);
            }

            return proposed == 2 ? new Proposal.NotLeader() : null;
        };

        var response = await _follower.SendAsync("POST", "/v1/batch", $$"""{"items":[{{Add}},{{Add}}]}""", Json);

        var items = response.Json.GetProperty("items").EnumerateArray();
        Assert.Equal([1, 2], items.Select(item => item.GetProperty("value").GetInt32()));
    }

    [Theory]
    [InlineData("quorum", 200)]
    [InlineData("all", 504)]
    public async Task Remainder_that_needs_the_leader_is_sent_as_a_request(string durability, int ofRecovered)
    {
        var proposed = 0;
        _leader.Consensus.BeforeProposal = () => ++proposed == 2 ? FreezeAsync() : Task.CompletedTask;
        _follower.Consensus.ForwardsProposals = false;
        var batch = $$"""{"items":[{{Add}},{{Add}},{"op":"delete","table":"none","key":"a","idempotencyKey":"k"}]}""";
        var sent = _follower.SendAsync("POST", "/v1/batch", batch, Json, $"Raft-Durability: {durability}");

        var items = (await FailOverDuringAsync(sent, followerLeads: false)).Json.GetProperty("items");

        Assert.Equal(
            [ofRecovered, 200, 404],
            items.EnumerateArray().Select(item => item.GetProperty("status").GetInt32())
        );
        Assert.Equal(2, items[1].GetProperty("value").GetInt32());
        Assert.Equal("items[2].table", items[2].GetProperty("problem").GetProperty("field").GetString());
    }

    [Theory]
    [InlineData(false, false, 404)]
    [InlineData(false, true, 404)]
    [InlineData(true, false, 200)]
    [InlineData(true, true, 200)]
    public async Task Invalid_item_with_a_key_gets_its_error_unless_it_was_applied(
        bool wasApplied,
        bool isSite,
        int status
    )
    {
        if (isSite)
        {
            Assert.InRange((await _leader.SendAsync("PUT", "/v1/sites/eu", """{"own":true}""", Json)).Status, 200, 201);
        }

        const string Item = """{"op":"delete","table":"t","key":"a","idempotencyKey":"probed"}""";
        await _leader.SendAsync("POST", "/v1/batch", $$"""{"items":[{{(wasApplied ? Item : Add)}}]}""", Json);
        await _leader.SendAsync("DELETE", "/v1/tables/t");
        // The leader's lookup of the key runs beside the second item, and must not commit after the failover.
        _leader.Consensus.Answer = bytes => bytes.Span.IndexOf("probed"u8) < 0 ? null : new Proposal.NotLeader();
        _leader.Consensus.AfterProposal = FreezeAsync;

        var sent = _follower.SendAsync("POST", "/v1/batch", $$"""{"items":[{{Item}},{{Add}}]}""", Json);

        var items = (await FailOverDuringAsync(sent)).Json.GetProperty("items").EnumerateArray();
        Assert.Equal([status, 200], items.Select(item => item.GetProperty("status").GetInt32()));
        Assert.Equal(wasApplied, items.First().TryGetProperty("replayed", out _));
    }

    [Fact]
    public async Task Range_delete_of_etcd_reports_what_a_frozen_leader_removed()
    {
        await _leader.PutAsync("a", "1");
        _leader.Consensus.AfterProposal = FreezeAsync;

        var sent = _follower.SendAsync("POST", "/v3/kv/deleterange", """{"key":"YQ==","range_end":"Yg=="}""", Json);

        Assert.Equal("1", (await FailOverDuringAsync(sent)).Json.GetProperty("deleted").GetString());
    }

    [Theory]
    [InlineData("PUT", "/v1/tables/new/rows/a", "{}")]
    [InlineData("POST", "/v1/txn", """{"then":[{"op":"add","table":"new","key":"a","column":"n","by":1}]}""")]
    public async Task Write_that_may_have_bypassed_the_log_stays_unknown(string method, string target, string body)
    {
        const string Sums = """
            {"leaderless":{},"conflicts":"merge","columns":[{"name":"n","type":"number","merge":"sum"}]}
            """;
        using var replaced = new CancellationTokenSource();
        _follower.Consensus.Replaced = replaced.Token;
        _follower.Consensus.IsCutOff = true;
        await _leader.SendAsync("PUT", "/v1/tables/new", Sums, Json);
        _leader.Consensus.AfterProposal = FreezeAsync;
        var sent = _follower.SendAsync(method, target, body, Json);
        await Task.WhenAny(_frozen.Task, sent);

        _follower.Consensus.Reconnect();
        Elect(_follower);
        await replaced.CancelAsync();

        Assert.Equal("unknown", (await sent).Outcome);
    }

    [Fact]
    public async Task Expired_write_is_declined_but_clock_skew_fails_none()
    {
        var expired = $"RaftCluster-Attempt: {new ProposalOrigin(0, 0, Expires: 1).ToHeader()}";
        Assert.Equal("not-applied", (await _leader.PutAsync("a", "1", "Raft-Forwarded-By: n2", expired)).Outcome);

        _leader.Consensus.Clock = new Ahead(TimeSpan.FromDays(1));
        Assert.Equal(201, (await _follower.PutAsync("a", "1")).Status);
    }

    [Theory]
    [InlineData("150ms")]
    [InlineData("400ms")]
    public async Task Deadline_is_extended_only_by_the_measured_clock_skew(string wait)
    {
        // For the follower, this leader reads every request after a pause.
        _leader.Consensus.Clock = new Ahead(TimeSpan.FromMilliseconds(500));
        _follower.Consensus.ClockLead = TimeSpan.Zero;
        Assert.InRange((await _follower.PutAsync("a", "1", $"Raft-Wait: {wait}")).Status, 503, 504);

        _leader.Consensus.Clock = new Ahead(TimeSpan.FromDays(1));
        _follower.Consensus.ClockLead = TimeSpan.FromDays(1);
        Assert.Equal(201, (await _follower.PutAsync("a", "1")).Status);
    }

    private Task FreezeAsync()
    {
        _frozen.TrySetResult();
        return _thawed.Task;
    }

    private async Task<Answer> FailOverDuringAsync(Task<Answer> sent, bool followerLeads = true)
    {
        Assert.Same(_frozen.Task, await Task.WhenAny(_frozen.Task, sent));
        Elect(followerLeads ? _follower : _leader);
        return await sent;
    }

    private void Elect(TestNode next)
    {
        _leader.Consensus.LoseLeader();
        next.Consensus.Lead();
        next.Consensus.Do(new Command.Delete("kv", "absent"u8.ToArray(), Precondition.None));
    }

    private sealed class Ahead(TimeSpan lead) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow() => base.GetUtcNow() + lead;
    }
}
