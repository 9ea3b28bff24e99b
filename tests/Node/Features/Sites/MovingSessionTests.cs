using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Sites;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Features.Sites.TestSites;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>A session's token goes from one site to another.</summary>
public sealed class MovingSessionTests
{
    private const string Two = """{"sites":["eu","us"],"conflicts":"record"}""";
    private const string Three = """{"sites":["eu","us","asia"]}""";
    private const string Row = $"{Table}/rows/k";
    private const string ReadOfRow = """{"then":[{"op":"get","table":"t","key":"k"}]}""";
    private const string Briefly = "Raft-Wait: 20ms";
    private const string Batches = "Accept: application/json";
    private const int OneSite = SessionToken.SiteTextLength;

    private static readonly (string Verb, string Target, string? Body)[] _requests =
    [
        ("GET", Row, null),
        ("GET", $"{Row}?consistency=session", null),
        ("GET", $"{Table}/rows", null),
        ("GET", "/v1/changes?table=t&from=0", null),
        ("GET", "/v1/changes?from=0", null),
        ("GET", "/v1/conflicts?table=t", null),
        ("POST", "/v1/txn", ReadOfRow),
        ("PUT", Row, """{"v":2}"""),
        ("POST", "/v1/txn", """{"then":[{"op":"put","table":"t","key":"k","value":{"v":3}}]}"""),
        ("POST", "/v1/batch", """{"items":[{"op":"put","table":"t","key":"k","value":{"v":4}}]}"""),
    ];

    [Fact]
    public async Task Requests_wait_for_the_other_sites_write_or_name_that_site()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await CutAsync(eu, us);
        var session = Of(await eu.SendAsync("PUT", Row, """{"v":1}"""));

        foreach (var (verb, target, body) in _requests)
        {
            var late = await us.SendAsync(verb, target, body, session, Briefly, Batches);
            Assert.Equal((target, 503, "not-caught-up", "not-applied"), (target, late.Status, late.Code, late.Outcome));
            Assert.Contains("the site eu", late.Text, StringComparison.Ordinal);
            Assert.Equal(session, Of(late));
        }

        Assert.Equal(404, (await us.GetAsync(Row, session, "Raft-Consistency: local")).Status);
        var onlyReads = await us.SendAsync("POST", "/v1/txn", ReadOfRow, session, "Raft-Consistency: local");
        Assert.Equal(200, onlyReads.Status);
        Assert.Equal(201, (await us.PutAsync("unshared", "v", session)).Status);

        var waiting = us.GetAsync(Row, session, "Raft-Consistency: session");
        await LinkAsync(eu, us);
        Assert.Equal("""{"v":1}""", (await waiting).Text);
        foreach (var (verb, target, body) in _requests)
        {
            Assert.Equal((target, 200), (target, (await us.SendAsync(verb, target, body, session, Batches)).Status));
        }

        Assert.Empty(await us.ConflictsAsync());
    }

    [Fact]
    public async Task Token_grows_with_the_sites_and_not_with_the_requests()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        var session = Of(await eu.SendAsync("PUT", Row, """{"v":0}"""));

        for (var move = 1; move <= 6; move++)
        {
            // The token of a read names the merge of the other site's own write, of which no page tells that site.
            var (here, there) = move % 2 == 1 ? (us, eu) : (eu, us);
            var read = await here.GetAsync(Row, session);
            Assert.Equal($$"""{"v":{{move - 1}}}""", read.Text);
            Assert.Equal(200, (await there.GetAsync(Row, Of(read))).Status);
            var written = await here.SendAsync("PUT", Row, $$"""{"v":{{move}}}""", Of(read));
            Assert.Equal(2 * OneSite, written["Raft-Session"]!.Length);
            session = Of(written);
        }
    }

    [Fact]
    public async Task Revisions_of_other_tables_make_nobody_wait()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        Assert.Equal(200, (await us.GetAsync(Row, Of(await eu.SendAsync("PUT", Row, "{}")))).Status);
        await CutAsync(eu, us);

        var session = Of(await eu.PutAsync("unshared", "v"));

        Assert.Equal(200, (await us.GetAsync(Row, session)).Status);
    }

    [Fact]
    public async Task Restarted_node_names_no_revision_that_only_stores_a_position()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await us.GetAsync(Row, Of(await eu.SendAsync("PUT", Row, "{}")));
        await CutAsync(eu, us);
        using var folder = new TemporaryFolder();
        var copy = Path.Combine(folder.Path, "copy");
        eu.Store.Checkpoint(copy);
        using var reopened = RowStore.Open(copy);

        var newest = reopened.Applied.Revision;

        Assert.Equal(Assert.Single(eu.RowsOf()).Revision, new SharedRevision(reopened).UpTo(newest));
        Assert.True(newest > Assert.Single(eu.RowsOf()).Revision);
    }

    [Fact]
    public async Task Write_that_a_third_site_passes_on_ends_the_wait()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var asia = await StartAsync("asia");
        await ShareAsync(Three, eu, us, asia);
        await CutAsync(eu, asia);

        var read = await asia.GetAsync(Row, Of(await eu.SendAsync("PUT", Row, """{"v":1}""")));

        Assert.Equal("""{"v":1}""", read.Text);
    }

    [Fact]
    public async Task Read_that_the_home_has_served_is_part_of_the_session()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""", eu, us);

        var absent = await us.GetAsync(Row, "Raft-Site: home");

        Assert.True(SessionToken.TryParse(absent["Raft-Session"].AsSpan(OneSite), out var ofHome));
        Assert.Equal((404, OwnOf(eu).FirstId), (absent.Status, ofHome.Site.FirstId));
        Assert.Equal(404, (await us.GetAsync(Row, Of(absent))).Status);
    }

    [Fact]
    public async Task Condition_that_fails_at_the_home_is_part_of_the_session()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync("""{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""", eu, us);
        await eu.WriteAsync("PUT", Row, "{}");
        const string Create = """
            {"if":[{"table":"t","key":"k","exists":false}],"then":[{"op":"put","table":"t","key":"k","value":{}}]}
            """;

        Answer[] told =
        [
            await us.SendAsync("PUT", Row, "{}", "If-None-Match: *"),
            await us.SendAsync("POST", "/v1/txn", Create),
        ];

        Assert.Equal([412, 200], told.Select(static response => response.Status));
        foreach (var response in told)
        {
            Assert.True(SessionToken.TryParse(response["Raft-Session"].AsSpan(OneSite), out var ofHome));
            Assert.True(ofHome.Site.Revision >= Assert.Single(eu.RowsOf()).Revision);
        }
    }

    [Fact]
    public async Task Sites_that_share_no_table_store_their_position_after_any_write()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var asia = await StartAsync("asia");
        await ShareAsync(Two, eu, us);
        await LinkAsync(eu, us, asia);
        Assert.Equal(404, (await us.GetAsync(Row, Of(await asia.SendAsync("PUT", "/v1/tables/own", "{}")))).Status);
        var written = Of(await asia.SendAsync("PUT", "/v1/tables/own/rows/k", "{}"));
        var revision = Assert.Single(asia.RowsOf("own")).Revision;

        // A restarted node names its last write, shared or not.
        var session = Changed(written, one => one with { Site = one.Site with { Revision = revision } });

        Assert.Equal(404, (await us.GetAsync(Row, session)).Status);
    }

    [Fact]
    public async Task Lost_unlisted_site_is_waited_for_until_it_is_forced_out()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var asia = await StartAsync("asia");
        await ShareAsync(Two, eu, us);
        await LinkAsync(eu, us, asia);
        await PartAsync(us, asia);
        await PartAsync(eu, asia);

        var session = Of(await asia.SendAsync("PUT", "/v1/tables/other", """{"sites":["asia","eu"]}"""));

        Assert.Equal(503, (await eu.GetAsync(Row, session, Briefly)).Status);
        Assert.Equal(503, (await us.GetAsync(Row, session, Briefly)).Status);

        await eu.WriteAsync("POST", "/v1/sites/asia/failover?force=true");
        Assert.Equal(404, (await eu.GetAsync(Row, session)).Status);
    }

    [Fact]
    public async Task Table_that_waits_delays_no_session_on_another_table()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var asia = await StartAsync("asia");
        await ShareAsync(Two, eu, us);
        await LinkAsync(eu, us, asia);
        await us.WriteAsync("PUT", "/v1/tables/logs", "{}");
        await us.WriteAsync("PUT", "/v1/tables/logs/rows/k", "{}");
        var shared = Of(await eu.SendAsync("PUT", "/v1/tables/logs", Three));
        await asia.HasTableAsync("logs");

        var written = await asia.SendAsync("PUT", "/v1/tables/logs/rows/k", "{}", shared);

        Assert.Equal((201, 404), (written.Status, (await us.GetAsync(Row, Of(written))).Status));
    }

    [Fact]
    public async Task Site_that_was_just_added_to_a_table_is_waited_for()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var asia = await StartAsync("asia");
        await ShareAsync(Two, eu, us);
        await LinkAsync(eu, us, asia);
        await eu.WriteAsync("PUT", Row, """{"v":1}""");
        await us.GetAsync(Row, Of(await eu.GetAsync(Row)));
        Assert.Equal(200, (await us.GetAsync(Row, Of(await asia.SendAsync("PUT", "/v1/tables/own", "{}")))).Status);
        await PartAsync(eu, us);
        await PartAsync(asia, us);
        var added = await eu.SendAsync("PUT", Table, """{"sites":["eu","us","asia"],"conflicts":"record"}""");
        Assert.Equal(200, (await asia.GetAsync(Row, Of(added))).Status);
        var session = Of(await asia.SendAsync("PUT", Row, """{"v":2}"""));

        Assert.Equal(503, (await us.GetAsync(Row, session, Briefly)).Status);
        await LinkAsync(eu, us);
        Assert.Equal("""{"v":2}""", (await us.GetAsync(Row, session)).Text);
    }

    [Fact, Long]
    public async Task Added_site_is_waited_for_although_its_link_has_skipped_the_write()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var asia = await StartAsync("asia");
        await ShareAsync(Two, eu, us);
        await LinkAsync(eu, us, asia);
        await PartAsync(eu, us);
        await eu.WriteAsync("PUT", Table, """{"sites":["eu","us","asia"],"conflicts":"record"}""");
        await asia.HasTableAsync("t");
        var session = Of(await asia.SendAsync("PUT", Row, """{"v":2}"""));
        await ServingSiteTests.ConfirmAllAsync(asia, us);

        Assert.Equal(503, (await us.GetAsync(Row, session, Briefly)).Status);
        await LinkAsync(eu, us);
        Assert.Equal("""{"v":2}""", (await us.GetAsync(Row, session, "Raft-Wait: 60s")).Text);
    }

    [Fact]
    public async Task Session_from_a_site_that_was_never_linked_is_rejected()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await using var asia = await StartAsync("asia");
        await ShareAsync(Two, eu, us);
        var earlier = (await us.GetAsync(Row))["Raft-Session"];
        var latest = Changed(Of(await asia.SendAsync("PUT", Table, Three)), static one => one with { ClusterId = 7 });

        var rejected = await us.GetAsync(Row, latest + earlier);

        Assert.Equal((400, "Raft-Session"), (rejected.Status, rejected.Field));
    }

    [Fact]
    public async Task Table_that_the_other_site_has_just_made_is_waited_for()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await PartAsync(eu, us);
        await eu.WriteAsync("PUT", "/v1/tables/fresh", Two);
        var session = Of(await eu.SendAsync("PUT", "/v1/tables/fresh/rows/k", "{}"));

        Assert.Equal(503, (await us.GetAsync("/v1/tables/fresh/rows/k", session, Briefly)).Status);
        var waiting = us.GetAsync("/v1/tables/fresh/rows/k", session);
        await LinkAsync(eu, us);

        Assert.Equal(200, (await waiting).Status);
    }

    [Fact]
    public async Task Lost_writes_of_a_restored_site_are_not_waited_for()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await CutAsync(eu, us);
        var backup = Replayable(us);
        var lost = Of(await us.SendAsync("PUT", Row, "{}"));
        await using var restored = await SetBackAsync(backup);
        await restored.SetAsync("later", "{}");

        await LinkAsync(eu, restored);

        Assert.Equal(404, (await eu.GetAsync(Row, lost)).Status);
    }

    [Fact]
    public async Task Removed_site_is_not_waited_for()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        await CutAsync(eu, us);
        var stranger = Of(await eu.SendAsync("PUT", Row, "{}"));
        var known = Of(await eu.GetAsync("/v1/kv/a", Of(await us.GetAsync("/v1/kv/a"))));
        var waiting = us.GetAsync(Row, known);

        await us.WriteAsync("DELETE", "/v1/sites/eu");

        Assert.Equal((404, 404), ((await waiting).Status, (await us.GetAsync(Row, known)).Status));
        Assert.Equal("Raft-Session", (await us.GetAsync(Row, Changed(stranger, Unrelated))).Field);
    }

    [Theory]
    [InlineData("GET", "/v1/changes?from=2", null)]
    [InlineData("GET", $"{Row}?rev=2", null)]
    [InlineData("PUT", "/v1/leases/2", null)]
    [InlineData("DELETE", "/v1/locks/a?fence=2", null)]
    [InlineData("PUT", $"{Row}?fence=a;2", "{}")]
    [InlineData("POST", "/v1/uploads", """{"writes":[]}""")]
    public async Task What_holds_at_one_site_rejects_anothers_token(string verb, string target, string? body)
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);

        var session = Of(await eu.SendAsync("PUT", Row, "{}"));

        var rejected = await us.SendAsync(verb, target, body, session);

        // A retry with the response's token is rejected again.
        Assert.Equal((400, "Raft-Session", session), (rejected.Status, rejected.Field, Of(rejected)));
    }

    [Fact]
    public async Task Forged_token_gets_an_error_and_never_grows_beyond_eight_sites()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        var real = Of(await eu.SendAsync("PUT", Row, "{}"));
        var ahead = Changed(real, one => one with { Site = one.Site with { Revision = 1L << 60, Time = 1L << 60 } });
        var strangers = string.Concat(Enumerable.Repeat(Changed(real, Unrelated)[^OneSite..], 7));

        Assert.Equal(503, (await us.GetAsync(Row, ahead, Briefly)).Status);
        Assert.Equal(8 * OneSite, (await us.GetAsync(Row, real + strangers))["Raft-Session"]!.Length);
        foreach (
            var bad in (string[])[real[..^1], real + "A", real + strangers + real[^OneSite..], Changed(real, Unrelated)]
        )
        {
            var rejected = await us.GetAsync(Row, bad);
            Assert.Equal((400, "Raft-Session"), (rejected.Status, rejected.Field));
        }
    }

    [Fact]
    public async Task Node_that_does_not_know_the_sites_yet_leaves_a_session_as_it_is()
    {
        await using var eu = await StartAsync("eu");
        await using var us = await StartAsync("us");
        await ShareAsync(Two, eu, us);
        var arrived = Of(await eu.SendAsync("PUT", Row, "{}"));
        var stayed = Of(await us.GetAsync(Row, arrived));
        var member = TestNode.Members(1)[0];
        await using var empty = await TestNode.StartAsync(member, [member]);

        foreach (var session in (string[])[arrived, stayed])
        {
            var early = await empty.GetAsync(Row, session, Briefly);
            Assert.Equal((503, "not-caught-up", session), (early.Status, early.Code, Of(early)));
        }
    }

    [Theory]
    [InlineData(Two, Row, "consistency=bounded&max-staleness=1s", "this-site")]
    [InlineData(Two, Row, "consistency=linearizable", "this-site")]
    [InlineData(Two, Row, "site=home", "this-site")]
    [InlineData(Two, Row, "consistency=session", null)]
    [InlineData(Two, Row, "", null)]
    [InlineData(Two, "/v1/conflicts", "table=t&consistency=linearizable", "this-site")]
    [InlineData("{}", Row, "consistency=linearizable&site=home", null)]
    [InlineData(
        """{"sites":["eu","us"],"conflicts":"home","home":{"":"eu"}}""",
        $"{Table}/rows",
        "site=home",
        "this-site"
    )]
    public async Task Response_says_if_it_covers_only_this_site(string table, string path, string query, string? covers)
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, table);

        Assert.Equal(covers, (await eu.GetAsync($"{path}?{query}"))["Raft-Covers"]);
    }

    [Fact]
    public async Task Transaction_that_reads_says_that_it_covers_only_this_site()
    {
        await using var eu = await StartAsync("eu");
        await eu.WriteAsync("PUT", Table, Two);

        var read = await eu.SendAsync("POST", "/v1/txn?consistency=linearizable", ReadOfRow);

        Assert.Equal((200, "this-site"), (read.Status, read["Raft-Covers"]));
    }

    private static string Of(Answer response) => $"Raft-Session: {response["Raft-Session"]}";

    // All nodes in the tests' process have one cluster id.
    private static SessionToken Unrelated(SessionToken token) =>
        token with
        {
            ClusterId = 7,
            Site = token.Site with { FirstId = token.Site.FirstId + 1 },
        };

    private static string Changed(string header, Func<SessionToken, SessionToken> change)
    {
        Assert.True(SessionToken.TryParse(header.AsSpan(header.Length - OneSite), out var token));
        return $"Raft-Session: {change(token)}";
    }
}
