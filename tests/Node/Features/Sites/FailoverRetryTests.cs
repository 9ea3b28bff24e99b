using RaftCluster.Client;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Idempotency;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Features.Backups;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A retry that reaches another site is applied once, or reported as unknown.</summary>
public sealed class FailoverRetryTests : IDisposable
{
    private const string Homes = """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""";
    private const string Newest = """{"sites":["eu","us"]}""";
    private const string Sums = """
        {"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"n","type":"number","default":0,"merge":"sum"}]}
        """;
    private const string Add = """{"op":"add","table":"t","key":"k","column":"n"}""";
    private const string Counter = $"{Table}/rows/k";
    private const string Patiently = "Raft-Wait: 60s";
    private const string Retry = "Idempotency-Repeat: true; age=3600000";
    private const string Admin = GuardedSites.Admin;

    private readonly string _directory = Directory.CreateTempSubdirectory("raft-retries-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task Direct_and_forwarded_writes_are_replayed_at_both_sites()
    {
        await using var sites = await GuardedSites.StartAsync();
        var (eu, us) = (sites.Eu, sites.Us);
        var callers = new Dictionary<TestNode, string>();
        foreach (var site in new[] { eu, us })
        {
            var token = await GuardedSites.CreateTokenAsync(site, "shop", """{"role":"write","on":["t/k"]}""");
            callers[site] = $"Authorization: Bearer {token}";
        }

        await WriteAsync(eu, "a");
        await WriteAsync(us, "b");
        await SwitchAsync("failover", us, eu, Admin);
        await WriteAsync(eu, "c", "a", "b");
        await WriteAsync(us, "d", "a", "b", "c");
        await WriteAsync(eu, "d");
        await SwitchAsync("failback", us, eu, Admin);
        await WriteAsync(eu, "a", "b", "c", "d");
        await WriteAsync(us, "a", "b", "c", "d");

        Assert.Equal("""{"n":8}""", (await eu.GetAsync(Counter, Admin)).Text);
        Assert.Null((await AddAsync(eu, "d", Admin))["Raft-Replayed"]);

        async Task WriteAsync(TestNode site, params string[] keys)
        {
            foreach (var key in keys)
            {
                Assert.Equal(200, (await AddAsync(site, key, callers[site])).Status);
                var batch = $$"""{"items":[{ "idempotencyKey":"item-{{key}}", "then":[{{Add}}] }]}""";
                var answer = await site.SendAsync("POST", "/v1/batch", batch, callers[site], Patiently);
                Assert.Equal(200, answer.Json.GetProperty("items")[0].GetProperty("status").GetInt32());
            }
        }
    }

    [Fact]
    public async Task Marked_retry_is_replayed_without_a_failover()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await AddAsync(eu, "a");
        await us.SeesAsync("k", """{"n":1}""");

        Assert.Equal("true", (await AddAsync(us, "a", Retry))["Raft-Replayed"]);
        Assert.Equal(200, (await AddAsync(us, "never-sent", Retry)).Status);
        Assert.Equal("""{"n":2}""", (await us.GetAsync(Counter)).Text);
    }

    [Theory]
    [InlineData("POST", "/v1/txn", $$"""{"then":[{{Add}}]}""")]
    [InlineData("POST", "/v1/batch", $$"""{"items":[{"idempotencyKey":"KEY","then":[{{Add}}]}]}""")]
    [InlineData("PATCH", Counter, """{"n":NEXT}""")]
    public async Task Retry_of_a_sum_is_unknown_while_another_site_is_cut_off(string method, string path, string body)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Sums, eu, us);
        await AddAsync(eu, "first");
        await SendAsync(eu, 2);
        await us.SeesAsync("k", """{"n":2}""");
        await PartAsync(eu, us);
        await SendAsync(eu, 3);

        Assert.Equal("unknown", (await SendAsync(us, 3, Retry)).Outcome);
        Assert.Equal(200, (await SendAsync(us, 2, Retry)).Status);
        Assert.Equal(200, (await AddAsync(us, "new", "Idempotency-Repeat: false")).Status);
        Assert.Equal("true", (await AddAsync(us, "new", Retry))["Raft-Replayed"]);

        await LinkAsync(eu, us);
        await UntilAsync(async () => (await SendAsync(us, 3, Retry)).Status == 200);
        Assert.Equal("""{"n":4}""", (await us.GetAsync(Counter)).Text);
        Assert.Equal(200, (await AddAsync(us, "never-sent", "Idempotency-Repeat: true; age=0")).Status);
        await eu.SeesAsync("k", """{"n":5}""");

        Task<Answer> SendAsync(TestNode site, int next, params string[] headers) =>
            site.SendAsync(
                method,
                path,
                body.Replace("KEY", $"{next}", StringComparison.Ordinal)
                    .Replace("NEXT", $"{next}", StringComparison.Ordinal),
                [
                    .. path == "/v1/batch" ? [] : new[] { $"Idempotency-Key: {next}" },
                    $"Content-Type: application/{(method == "PATCH" ? "merge-patch+" : "")}json",
                    Patiently,
                    .. headers,
                ]
            );
    }

    [Theory]
    [InlineData(Sums)]
    [InlineData(Newest)]
    [InlineData(Homes)]
    public async Task First_attempt_that_arrives_after_its_retry_is_replayed(string definition)
    {
        const string First = "Idempotency-Repeat: false";
        const string Batch = $$"""{"items":[{"idempotencyKey":"item","then":[{{Add}}]}]}""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(definition, eu, us);
        await AddAsync(eu, "a", Retry);
        await eu.WriteAsync("POST", "/v1/batch", Batch, Retry);
        await us.SeesAsync("k", """{"n":2}""");
        await PartAsync(eu, us);

        var batch = await us.SendAsync("POST", "/v1/batch", Batch, First, Patiently);

        Assert.True(batch.Json.GetProperty("items")[0].GetProperty("replayed").GetBoolean());
        Assert.Equal("true", (await AddAsync(us, "a", First))["Raft-Replayed"]);
        Assert.Equal("""{"n":2}""", (await us.GetAsync(Counter)).Text);
    }

    [Fact]
    public async Task Outcome_that_arrives_just_before_the_apply_is_replayed()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Sums, eu, us);
        var isProposed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var mayApply = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var hasKey = new AsyncLocal<bool>();
        us.Consensus.Proposing = transaction => hasKey.Value = KeyProbe.KeyOf(transaction.Span) is not null;
        us.Consensus.BeforeProposal = () =>
            hasKey.Value && isProposed.TrySetResult() ? mayApply.Task : Task.CompletedTask;
        var late = AddAsync(us, "a", "Idempotency-Repeat: false");
        await isProposed.Task;

        await AddAsync(eu, "a");
        await us.SeesAsync("k", """{"n":1}""");
        mayApply.SetResult();

        Assert.Equal("true", (await late)["Raft-Replayed"]);
        Assert.Equal("""{"n":1}""", (await us.GetAsync(Counter)).Text);
    }

    [Fact]
    public async Task Unmarked_retry_whose_reads_are_at_the_home_is_reported_as_applied()
    {
        const string Reading = $$"""{"then":[{{Add}},{"op":"get","table":"t","key":"k"}]}""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        Assert.Equal(200, (await SendAsync(eu)).Status);
        await us.SeesAsync("k", """{"n":1}""");

        Assert.Equal("applied", (await SendAsync(us)).Outcome);

        Assert.Equal("""{"n":1}""", (await eu.GetAsync(Counter)).Text);

        static Task<Answer> SendAsync(TestNode site) =>
            site.SendAsync("POST", "/v1/txn", Reading, "Idempotency-Key: a", Patiently);
    }

    [Fact]
    public async Task Retry_of_a_sum_waits_for_a_first_attempt_that_is_on_its_way()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Sums, eu, us);

        for (var key = 0; key < 20; key++)
        {
            await AddAsync(eu, $"{key}");
            Assert.Equal("true", (await AddAsync(us, $"{key}", Retry))["Raft-Replayed"]);
        }

        Assert.Equal("""{"n":20}""", (await us.GetAsync(Counter)).Text);
    }

    [Fact]
    public async Task Marked_retry_of_a_row_with_a_home_is_replayed_without_a_failover()
    {
        await using var sites = await GuardedSites.StartAsync();
        var (eu, us) = (sites.Eu, sites.Us);
        await AddAsync(us, "forwarded", Admin);

        // The receipt of this write can't reach us, so the home must recognize the retry.
        var replicates = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var proposals = 0;
        us.Consensus.BeforeProposal = () =>
            Interlocked.Increment(ref proposals) == 1 ? replicates.Task : Task.CompletedTask;
        await AddAsync(eu, "direct", Admin);
        await UntilAsync(() => Task.FromResult(Volatile.Read(ref proposals) > 0));
        var before = eu.Store.Applied.Index;
        var retry = AddAsync(us, "direct", Admin, Retry);
        await UntilAsync(() => Task.FromResult(retry.IsCompleted || eu.Store.Applied.Index > before));
        replicates.SetResult();

        Assert.Equal("true", (await retry)["Raft-Replayed"]);
        Assert.Equal("true", (await AddAsync(eu, "forwarded", Admin, Retry))["Raft-Replayed"]);
        Assert.Equal("""{"n":2}""", (await eu.GetAsync(Counter, Admin)).Text);
        await eu.WriteAsync("PUT", "/v1/sites/us", UrlsOf(eu), Admin);
        await us.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(us), Admin);
        Assert.Equal("true", (await AddAsync(us, "direct", Admin, Retry))["Raft-Replayed"]);
    }

    [Fact]
    public async Task Retry_is_unknown_if_a_copy_may_have_brought_its_first_attempt()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await eu.WriteAsync("PUT", Table, Newest);
        await AddAsync(eu, "copied");
        await ShareAsync(Newest, eu, us);

        Assert.Equal("unknown", (await AddAsync(us, "copied", Retry)).Outcome);

        // The copy back has brought no row, and other tables are not affected.
        await us.WriteAsync("PUT", "/v1/kv/unshared", "", "Idempotency-Key: kv", Retry);
        Assert.Equal(200, (await AddAsync(eu, "never-sent", Retry)).Status);
        await us.SeesAsync("k", """{"n":2}""");
        using (var rows = us.Store.Read())
        {
            var minuteAgo = NextTime() - TimeSpan.MicrosecondsPerMinute;
            await ProposeAsync(us, RecentCopies.Record(rows, "eu", ["t"], minuteAgo, long.MaxValue).Then[0]);
        }

        Assert.Equal(200, (await AddAsync(us, "later", "Idempotency-Repeat: true; age=0")).Status);
        Assert.Equal("unknown", (await AddAsync(us, "ageless", "Idempotency-Repeat: true")).Outcome);

        // A month later the copy is forgotten, and so are the outcomes from its time.
        us.Consensus.EntryTime = static () => NextTime() + (30 * TimeSpan.MicrosecondsPerDay);
        var late = await AddAsync(us, "ageless", "Idempotency-Repeat: true");
        Assert.Contains("no longer has the outcomes", late.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Unmarked_request_is_replayed_before_and_after_a_failover()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await AddAsync(eu, "a");
        await us.SeesAsync("k", """{"n":1}""");
        Assert.Equal("true", (await AddAsync(us, "a"))["Raft-Replayed"]);
        const string Reading = $$"""{"then":[{{Add}},{"op":"get","key":"private"}]}""";
        await eu.WriteAsync("POST", "/v1/txn", Reading, "Idempotency-Key: b");
        string[] create = ["If-None-Match: *", "Idempotency-Key: c", Patiently];
        await eu.SendAsync("PUT", $"{Table}/rows/new?ttl=1h", "{}", create);

        await SwitchAsync("failover", us, eu);

        Assert.Equal(
            "applied",
            (await us.SendAsync("POST", "/v1/txn", Reading, "Idempotency-Key: b", Patiently)).Outcome
        );
        var created = await us.SendAsync("PUT", $"{Table}/rows/new?ttl=1h", "{}", create);
        Assert.Equal((201, (await us.GetAsync($"{Table}/rows/new"))["ETag"]), (created.Status, created["ETag"]));
        await AddAsync(us, "c");
        Assert.Equal("""{"n":3}""", (await us.GetAsync(Counter)).Text);
    }

    [Fact]
    public async Task Retry_waits_for_rows_that_are_on_their_way_after_a_failback()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Newest, eu, us);
        await SwitchAsync("failover", us, eu);
        await SwitchAsync("failback", us, eu);

        for (var key = 0; key < 20; key++)
        {
            await AddAsync(us, $"{key}");
            Assert.Equal("true", (await AddAsync(eu, $"{key}", Retry))["Raft-Replayed"]);
        }

        Assert.Equal("""{"n":20}""", (await eu.GetAsync(Counter)).Text);
    }

    [Theory]
    [InlineData("eu", "us", FailoverPhase.Stopping)]
    [InlineData("us", "eu", FailoverPhase.Returned)]
    public async Task Stalled_move_rejects_only_marked_retries(string from, string to, FailoverPhase phase)
    {
        await using var first = await StartAsync(from);
        await using var second = await StartAsync(to);
        await ShareAsync(Newest, from == "eu" ? first : second, from == "eu" ? second : first);
        await AddAsync(first, "arrived");
        await second.SeesAsync("k", """{"n":1}""");
        await PartAsync(first, second);

        await AddAsync(first, "behind");
        var moving = new KnownFailovers([new("eu", "us", Turn: 1, phase, IsForced: false)], []);
        await ProposeAsync(second, moving.ToConditionalWrite().Then[0]);

        // A parted site responds to its own query.
        Assert.Contains("another server", (await AddAsync(second, "behind", Retry)).Text, StringComparison.Ordinal);
        var unreachable = UrlsOf(first).Replace("http:", "https:", StringComparison.Ordinal);
        await second.WriteAsync("PUT", $"/v1/sites/{from}", unreachable);
        Assert.Equal(503, (await AddAsync(second, "behind", Retry)).Status);
        Assert.Equal(200, (await AddAsync(second, "unmarked")).Status);
        Assert.Equal(200, (await AddAsync(second, "new", "Idempotency-Repeat: false")).Status);
        await LinkAsync(first, second);
        await UntilAsync(async () => (await AddAsync(second, "behind", Retry))["Raft-Replayed"] == "true");
    }

    [Fact, Long]
    public async Task Only_rows_that_the_lost_site_may_have_written_are_in_doubt()
    {
        const string Start = """{"sites":["eu","us"],"conflicts":"home","home":{"own":"us",""";
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Start + """ "":"eu"}}""", eu, us);
        await PartAsync(eu, us);
        await SwitchAsync("failover?force=true", us, us);
        await us.WriteAsync("PUT", Table, Start + """ "":"us","split":"us"}}""");

        Assert.Equal((201, 504, 504), (await PutAsync("own"), await PutAsync("taken"), await PutAsync("split")));
        await LinkAsync(eu, us);
        await UntilAsync(async () => await PutAsync("taken") == 201);

        async Task<int> PutAsync(string key) =>
            (
                await us.SendAsync("PUT", $"{Table}/rows/{key}", "{}", $"Idempotency-Key: {key}", Retry, Patiently)
            ).Status;
    }

    [Fact, Long]
    public async Task Prefix_that_was_taken_before_a_forced_failover_is_in_doubt()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await PartAsync(eu, us);
        await AddAsync(eu, "behind");
        await SiteFailoverTests.RunAsync(us, "table home t k=us --force");
        await SiteFailoverTests.RunAsync(us, "table home t kk=us");

        await SwitchAsync("failover?force=true", us, us);

        var nested = await us.SendAsync("PUT", $"{Counter}k", "{}", "Idempotency-Key: nested", Retry, Patiently);
        Assert.Equal(("unknown", "unknown"), ((await AddAsync(us, "behind", Retry)).Outcome, nested.Outcome));
    }

    [Fact, Long]
    public async Task Retry_is_unknown_until_a_site_returns_from_a_forced_failover()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await AddAsync(eu, "arrived");
        await us.SeesAsync("k", """{"n":1}""");
        await PartAsync(eu, us);
        await AddAsync(eu, "behind");

        await SwitchAsync("failover?force=true", us, us);

        Assert.Equal("true", (await AddAsync(us, "arrived", Retry))["Raft-Replayed"]);
        Assert.Equal("unknown", (await AddAsync(us, "behind", Retry)).Outcome);
        await us.WriteAsync("PUT", "/v1/kv/unshared", "", "Idempotency-Key: kv", Retry);
        using var client = new RaftClusterClient(us.Self.Url);
        var repeat = new WriteOptions { RepeatsAfter = TimeSpan.FromHours(1), Patience = TimeSpan.FromHours(1) };
        await Assert.ThrowsAsync<OutcomeUnknownException>(() =>
            client.Table("t").DeleteAsync("k", repeat, TestContext.Current.CancellationToken)
        );
        await LinkAsync(eu, us);
        await us.SeesAsync("k", """{"n":2}""");
        Assert.Equal("true", (await AddAsync(us, "behind", Retry))["Raft-Replayed"]);
    }

    [Fact, Long]
    public async Task Only_writes_that_the_lost_home_never_got_are_applied_after_it()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Homes, eu, us);
        await AddAsync(us, "applied");
        Assert.Equal(404, (await DeleteAsync()).Status);
        await PartAsync(eu, us);
        Assert.Equal("not-applied", (await AddAsync(us, "rejected")).Outcome);
        Assert.Equal("not-applied", (await AddAsync(us, "rejected")).Outcome);
        Assert.Equal(503, (await DeleteAsync()).Status);

        // The handshake fails, so nothing is sent.
        await us.WriteAsync("PUT", "/v1/sites/eu", UrlsOf(eu).Replace("http:", "https:", StringComparison.Ordinal));
        Assert.Equal("not-applied", (await AddAsync(us, "rejected")).Outcome);
        await SwitchAsync("failover?force=true", us, us);

        Assert.Equal((200, 200), ((await AddAsync(us, "rejected")).Status, (await AddAsync(us, "applied")).Status));
        Assert.Equal("""{"n":2}""", (await us.GetAsync(Counter)).Text);
        Assert.Equal("unknown", (await DeleteAsync()).Outcome);

        Task<Answer> DeleteAsync() =>
            us.SendAsync("DELETE", $"{Table}/rows/none", null, "Idempotency-Key: sent", Patiently);
    }

    [Fact]
    public async Task Receipts_have_their_own_limit()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us", options => options with { IdempotencyKeys = 2 });
        await ShareAsync(Newest, eu, us);
        await us.WriteAsync("PUT", "/v1/kv/own", "", "Idempotency-Key: own");

        // The log's time stands still, as after a clock was ahead, and the keys fall.
        eu.Consensus.EntryTime = us.Consensus.EntryTime = static () => 1;
        for (var key = 5; key > 0; key--)
        {
            await AddAsync(eu, $"{key}");
            await eu.WriteAsync("PUT", "/v1/kv/between", "", $"Idempotency-Key: between-{key}");
        }

        await us.SeesAsync("k", """{"n":5}""");
        Assert.Equal("true", (await us.SendAsync("PUT", "/v1/kv/own", "", "Idempotency-Key: own"))["Raft-Replayed"]);
        using var received = us.Store.Read();
        Assert.Equal(["2", "1"], received.ReceiptsStoredSince(0).Select(static one => Receipt.Of(one).Request.Key));
        using var rows = eu.Store.Read();
        var builder = new SitePageBuilder(rows, new(), OwnOf(eu), SiteRow.Read(rows, "us")!, OwnOf(us).Id, eu.Time);
        var sent = SiteChange.ReadAll(builder.ReadLog(1).Changes);
        Assert.Equal(5, sent.Count(static change => change.Kind == SiteChangeKind.Receipt));
    }

    [Fact, Long]
    public async Task Incremental_backup_restores_the_receipts_and_outcomes_that_remain()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us", options => options with { IdempotencyKeys = 2 });
        await ShareAsync(Newest, eu, us);
        us.Consensus.EntryTime = static () => 1;
        await WriteAsync("z", "y");
        var full = await BackupFiles.FullAsync(us.Store, PathOf("copy"), PathOf("full"));
        await WriteAsync("c", "b", "a");
        await BackupFiles.IncrementAsync(us.Store, full.Revision, PathOf("increment"));

        BackupFiles.Unpack(PathOf("full"), PathOf("restored"));
        BackupFiles.Replay(PathOf("increment"), PathOf("restored"));

        using var restored = RowStore.Open(PathOf("restored"));
        using var rows = restored.Read();
        Assert.Equal(
            ["us-b", "us-a", "b", "a"],
            rows.OutcomesStoredSince(0)
                .Concat(rows.ReceiptsStoredSince(0))
                .Select(static one => Receipt.Of(one).Request.Key)
        );

        string PathOf(string name) => Path.Combine(_directory, name);

        async Task WriteAsync(params string[] keys)
        {
            foreach (var key in keys)
            {
                await eu.WriteAsync("PUT", $"{Table}/rows/{key}", "{}", $"Idempotency-Key: {key}");
                await us.SeesAsync(key, "{}");
                await AddAsync(us, $"us-{key}");
            }
        }
    }

    private static Task<Answer> AddAsync(TestNode site, string key, params string[] headers) =>
        site.SendAsync(
            "POST",
            "/v1/txn",
            $$"""{"then":[{{Add}}]}""",
            [$"Idempotency-Key: {key}", Patiently, .. headers]
        );

    private static async Task SwitchAsync(string command, TestNode us, TestNode other, params string[] headers)
    {
        // A planned failover is rejected until the link works.
        await UntilAsync(async () =>
            (await us.SendAsync("POST", $"/v1/sites/eu/{command}", null, headers)).Status < 300
        );
        await TestNode.WhenRowsAsync($"the {command} has ended", [us, other], () => HasEnded(us) && HasEnded(other));

        bool HasEnded(TestNode site)
        {
            using var rows = site.Store.Read();
            return KnownFailovers.Read(rows).Of("eu")?.Phase == (command == "failback" ? null : FailoverPhase.Standby);
        }
    }
}
