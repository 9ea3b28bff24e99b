using System.Text;
using RaftCluster.Node;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Operations.Diagnosis;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.Tests.Node.Features.Sites;
using RaftCluster.Tests.Node.Features.Subscriptions;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Tasks;

/// <summary>A failed check costs one request or one object, and is reported.</summary>
public sealed class FailedCheckTests
{
    [Fact]
    public async Task Failed_check_costs_one_request_and_reports_no_key()
    {
        using var tasks = new TestTasks();
        await using var node = await TestNode.LeaderAsync();
        FailProposalsWith(node, "ada@");

        var failed = await node.PutAsync("ada@example.com", "1");

        Assert.Equal((500, "internal", "unknown"), (failed.Status, failed.Code, failed.Outcome));
        Assert.Equal(201, (await node.PutAsync("other", "1")).Status);
        Assert.Empty(tasks.Stops);
        Assert.DoesNotContain("ada", Assert.Single(tasks.Failures), StringComparison.Ordinal);
        Assert.Equal(["request 'PUT /v1/kv/{key}'"], await SourcesAsync(node));
        Assert.Contains(
            "raftcluster_internal_errors_total 1",
            (await node.GetAsync("/metrics")).Text,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Broken_invariant_ends_the_node_also_in_a_request()
    {
        using var tasks = new TestTasks();
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.Proposing = _ => Invariant.Holds(false, "injected");

        await node.PutAsync("a", "1");

        Assert.Equal(ExitCode.Internal, Assert.Single(tasks.Stops).Code);
    }

    [Fact]
    public void Log_for_bundles_omits_a_message_that_may_quote_a_key()
    {
        using var ring = new LogRing(TimeProvider.System);
        var failure = Record.Exception(() => new Dictionary<string, int>()["ada@example.com"])!;

        new RaftCluster.Node.Consensus.TaskFailures(
            ring.CreateLogger("node"),
            (_, _) => { },
            TimeProvider.System
        ).ReportRequest("GET", failure);

        var line = Assert.Single(ring.Read(10));
        Assert.DoesNotContain("ada@", line, StringComparison.Ordinal);
        Assert.Matches($"KeyNotFoundException.*{nameof(FailedCheckTests)}", line);
    }

    [Fact, Essential]
    public async Task Subscription_that_keeps_failing_pauses_until_it_is_resumed()
    {
        using var tasks = new TestTasks();
        await using var node = await TestNode.LeaderAsync();
        var pusher = new BrokenPusher();
        node.Subscriptions.Pusher = pusher;
        await node.SubscribeAsync("""{"push":{"url":"https://a.example"}}""");
        await node.PutAsync("a", "1");

        await node.AwaitStatusAsync("state", "paused");

        Assert.Matches("^internal error: .*injected$", (await node.StatusAsync()).Text("reason"));
        Assert.Equal(["background task 'subscription s'"], await SourcesAsync(node));
        var mended = pusher.Mended = new TestPusher();
        await node.ExpectAsync(200, "POST", $"{TestWorker.Path}/resume");
        var delivery = await (await mended.NextAsync()).NextAsync(TestContext.Current.CancellationToken);
        Assert.Single(delivery.Events);
        Assert.Empty(tasks.Stops);
    }

    [Fact]
    public async Task Unreadable_subscription_stops_no_other_and_can_be_deleted()
    {
        using var tasks = new TestTasks();
        await using var node = await TestNode.LeaderAsync();
        await node.SubscribeAsync();
        var definition = node.RowsOf(SystemTables.Subscriptions)[0];
        await TestSites.ProposeAsync(
            node,
            new Operation.SaveProgress("bad", ProgressPart.Position, new byte[] { 0xFF }, 0, 0),
            new Operation.Put(SystemTables.Subscriptions, "bad"u8.ToArray(), definition.Value, definition.ContentType)
        );
        var put = await node.PutAsync("a", "1");

        await node.ExpectAsync(200, "GET", "/v1/subscriptions");

        Assert.Equal(["background task 'subscription bad'"], await SourcesAsync(node));
        Assert.Single(await node.DrainAsync(1));
        var replay = await node.ExpectAsync(500, "POST", "/v1/subscriptions/bad/replay", """{"from":"now"}""");
        Assert.Equal("not-applied", replay.Outcome);
        await node.ExpectAsync(200, "DELETE", "/v1/subscriptions/bad");
        await node.ExpectAsync(200, "POST", "/v1/compact", $$"""{"revision":{{put.Revision}}}""");
    }

    [Fact]
    public async Task Index_build_that_fails_stops_no_other()
    {
        using var tasks = new TestTasks();
        await using var node = await IndexedTable.StartAsync();
        await node.FillAsync("k", 600, at => $$"""{"n":{{at}}}""");
        await node.ExpectAsync(201, "PUT", "/v1/tables/a", $$"""{"columns":[{{IndexedTable.Columns}}]}""");
        await node.TransactAsync(
            Enumerable.Range(0, 600).Select(at => $$$"""{"op":"put","table":"a","key":"poison{{{at}}}","value":{}}""")
        );
        FailProposalsWith(node, "poison");
        await node.ExpectAsync(201, "PUT", "/v1/tables/a/indexes/first", """{"columns":["n"]}""");
        await node.IndexAsync("second", unique: false, "n");

        await node.FinishAsync();

        Assert.Equal("ready", (await node.StateAsync("second")).State());
        Assert.Equal(["background task 'index first of a'"], await SourcesAsync(node));
    }

    [Fact, Essential]
    public async Task Link_that_fails_waits_with_its_reason_and_continues()
    {
        using var tasks = new TestTasks();
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await TestSites.ShareAsync("""{"sites":["eu","us"]}""", eu, us);
        FailProposalsWith(us, "poison");

        await eu.SetAsync("poison", "{}");

        await TestSites.SaysAsync(us, eu, "internal error");
        us.Consensus.Proposing = null;
        await us.SeesAsync("poison", "{}");
        Assert.Equal(["background task 'link to eu'"], await SourcesAsync(us));
    }

    [Fact]
    public async Task Event_that_cannot_be_rendered_ends_no_other_feed()
    {
        using var tasks = new TestTasks();
        await using var node = await IndexedTable.StartAsync();
        var cancellation = TestContext.Current.CancellationToken;
        await using var failing = await node.Http.GetStreamAsync("/v1/changes?table=t", cancellation);
        using var other = new StreamReader(await node.Http.GetStreamAsync("/v1/changes?table=kv", cancellation));

        // A feed that has not joined the hub yet fails by itself, so the other's first event is awaited.
        await PutAndReadAsync("before");
        node.Consensus.Do(
            new Command.Put(
                SystemTables.Tables,
                "t"u8.ToArray(),
                """{"columns":[{}]}"""u8.ToArray(),
                null,
                Precondition.None
            ),
            new Command.Put("t", "r"u8.ToArray(), "{}"u8.ToArray(), null, Precondition.None)
        );

        await Eventually.HoldsAsync("the event fails", () => tasks.Owner.Count > 0);
        Assert.Empty(tasks.Stops);
        await PutAndReadAsync("later");

        async Task PutAndReadAsync(string key)
        {
            node.Consensus.Do(new Command.Put("kv", Encoding.UTF8.GetBytes(key), default, null, Precondition.None));
            while (!(await other.ReadLineAsync(cancellation))!.Contains(key, StringComparison.Ordinal)) { }
        }
    }

    [Fact]
    public async Task Records_that_cannot_be_merged_cost_one_write_of_a_replica()
    {
        using var tasks = new TestTasks();
        await using var copies = Features.Leaderless.TestCopies.Start(2);
        var key = StorageKeys.Of(copies[1].Table.Created, "r"u8);
        var replica = await copies[1].Node.Local.OpenAsync(copies[1].Table.Created);
        var (first, second) = (MergeOf(1), MergeOf(40_001));

        await replica.ApplyAsync([first.Write]);
        await replica.ApplyAsync([second.Write]);

        Assert.Equal((true, false, 1L), (first.Response.IsAccepted, second.Response.IsAccepted, tasks.Owner.Count));
        Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("other", "{}"));

        // Two of these have more origins than a record can encode.
        IncomingMerge MergeOf(int origin)
        {
            var seen = VersionVector.Of(Enumerable.Range(origin, 40_000).Select(one => ((ulong)one, 1L)));
            var version = new RowVersion(
                Stamp.At(1, (ulong)origin),
                IsDelete: false,
                new ReplicaValue(1, 1, 0, "{}"u8.ToArray()).Encode()
            );
            var record = ReplicaRecord.Encode(RowVersions.Of(seen, [version]));
            return copies[1]
                .Node.Services.PrepareMerge(ReplicaRequest.Write(key, record, copies[1].Node.Services.BeginRead()));
        }
    }

    private static void FailProposalsWith(TestNode node, string text) =>
        node.Consensus.Proposing = bytes =>
            Expect.That(bytes.Span.IndexOf(Encoding.UTF8.GetBytes(text)) < 0, "injected");

    private static async Task<List<string>> SourcesAsync(TestNode node) =>
        [
            .. (await node.GetAsync("/v1/node"))
                .Json.GetProperty("internalErrors")
                .EnumerateArray()
                .Select(error => error.Text("source")),
        ];

    private sealed class BrokenPusher : IPusher
    {
        public TestPusher? Mended { get; set; }

        public string? ValidateTarget(PushTarget target) => null;

        public Task PushAsync(IDeliveries deliveries, CancellationToken stopped) =>
            Mended?.PushAsync(deliveries, stopped) ?? throw new ExpectationException("injected");
    }
}
