using System.Collections.Immutable;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Tests.Node.Http;
using Answer = RaftCluster.Tests.Node.Http.Answer;

namespace RaftCluster.Tests.Node.Features.Sites;

/// <summary>Two clusters share a table, and one of them writes each row.</summary>
public sealed class HomeTests
{
    private const string Row = "/v1/tables/accounts/rows/ada";
    private const string Patiently = $"{Row}?wait=60s";

    [Fact]
    public async Task A_write_goes_to_the_rows_home_and_is_read_where_it_was_asked_for()
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await ShareAsync(eu, us, """{"":"eu","us/":"us"}""");

        var made = await us.SendAsync("PUT", Patiently, """{"n":1}""", "If-None-Match: *");
        Assert.Equal(201, made.Status);
        var read = await us.GetAsync(Row);
        Assert.Equal(("""{"n":1}""", made["ETag"]), (read.Text, read["ETag"]));
        Assert.Equal("""{"n":1}""", (await eu.GetAsync(Row)).Text);
        Assert.Equal(
            (412, "precondition-failed"),
            Told(await us.SendAsync("PUT", Patiently, """{"n":2}""", "If-None-Match: *"))
        );

        var changed = await us.SendAsync("PUT", Patiently, """{"n":2}""", $"If-Match: {made["ETag"]}");
        Assert.Equal(200, changed.Status);
        Assert.Equal(412, (await us.SendAsync("PUT", Patiently, """{"n":3}""", $"If-Match: {made["ETag"]}")).Status);
        Assert.Equal("""{"n":2}""", (await us.GetAsync(Patiently, "Raft-Site: home")).Text);
        Assert.Equal(201, (await us.SendAsync("PUT", "/v1/tables/accounts/rows/us%2Fbob", "{}")).Status);

        const string add = """{"op":"add","table":"accounts","key":"ada","column":"n"}""";
        const string once =
            $$"""{"if":[{"table":"accounts","key":"ada","column":"n","value":2}],"then":[{{add}},{{add}}]}""";
        Assert.True((await us.SendAsync("POST", "/v1/txn?wait=60s", once)).Json.GetProperty("succeeded").GetBoolean());
        Assert.False((await us.SendAsync("POST", "/v1/txn?wait=60s", once)).Json.GetProperty("succeeded").GetBoolean());
        var batch = await us.SendAsync("POST", "/v1/batch?wait=60s", $$"""{"items":[{{add}}]}""");
        Assert.Equal(
            """{"n":5}""",
            (await us.GetAsync($"{Row}?rev={batch.Json.GetProperty("items")[0].GetProperty("revision")}")).Text
        );

        // What can't go there as one request is refused.
        Assert.Equal(
            (503, "not-home"),
            Told(await us.SendAsync("POST", "/v1/txn", $$"""{"then":[{{add}},{"op":"delete","key":"a"}]}"""))
        );
        Assert.Equal(
            (503, "not-home"),
            Told(
                await us.SendAsync(
                    "POST",
                    "/v1/txn",
                    $$"""{"if":[{"table":"accounts","key":"ada","revision":0,"op":"gt"}],"then":[{{add}}]}"""
                )
            )
        );
        Assert.Equal((503, "not-home"), Told(await us.SendAsync("PUT", Patiently, "{}", "Raft-Site: here")));
        Assert.Equal(200, (await us.SendAsync("DELETE", Patiently)).Status);
        Assert.Equal(404, (await us.GetAsync(Row)).Status);
    }

    [Fact]
    public async Task Write_repeated_at_its_home_is_marked_as_replayed()
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await ShareAsync(eu, us, """{"":"eu"}""");
        (string Method, string Target, string? Body)[] writes =
        [
            ("DELETE", Patiently, null),
            ("PUT", Patiently, "{}"),
            ("POST", "/v1/txn?wait=60s", """{"then":[{"op":"delete","table":"accounts","key":"ada"}]}"""),
        ];

        foreach (var (method, target, body) in writes)
        {
            Assert.Null((await us.SendAsync(method, target, body, $"Idempotency-Key: {method}"))["Raft-Replayed"]);
            Assert.Equal(
                "true",
                (await us.SendAsync(method, target, body, $"Idempotency-Key: {method}"))["Raft-Replayed"]
            );
        }
    }

    [Fact]
    public async Task A_home_that_is_away_takes_no_writes_until_its_rows_are_taken_from_it()
    {
        await using var us = await TestSites.StartAsync("us");
        await using (var eu = await TestSites.StartAsync("eu"))
        {
            await ShareAsync(eu, us, """{"":"eu"}""");
            Assert.Equal(201, (await us.SendAsync("PUT", Patiently, """{"n":1}""")).Status);
        }

        var refused = await us.SendAsync("PUT", Patiently, """{"n":2}""");
        Assert.Equal((503, "not-home", "not-applied"), (refused.Status, refused.Code, refused.Outcome));
        Assert.Equal("""{"n":1}""", (await us.GetAsync(Row)).Text);

        const string taken = """{"sites":["eu","us"],"conflicts":"home","home":{"":"us"}}""";
        Assert.Equal((409, "table-conflict"), Told(await us.SendAsync("PUT", "/v1/tables/accounts", taken)));
        Assert.Equal(200, (await us.SendAsync("PUT", "/v1/tables/accounts?force=true", taken)).Status);
        Assert.Equal(200, (await us.SendAsync("PUT", Patiently, """{"n":2}""")).Status);
    }

    [Fact]
    public async Task A_home_moves_when_all_that_was_written_is_there()
    {
        await using var eu = await TestSites.StartAsync("eu");
        await using var us = await TestSites.StartAsync("us");
        await ShareAsync(eu, us, """{"":"eu"}""");
        for (var write = 0; write < 20; write++)
        {
            await eu.SendAsync("PUT", Row, $$"""{"n":{{write}}}""");
        }

        Assert.Equal(
            200,
            (
                await eu.SendAsync(
                    "PUT",
                    "/v1/tables/accounts",
                    """{"sites":["eu","us"],"conflicts":"home","home":{"":"us"}}"""
                )
            ).Status
        );
        Assert.Equal((503, "not-home"), Told(await eu.SendAsync("PUT", Row, "{}", "Raft-Site: here")));
        await UntilAsync(async () =>
            (
                await us.SendAsync(
                    "PATCH",
                    Row,
                    """{"m":1}""",
                    "Raft-Site: here",
                    "Content-Type: application/merge-patch+json"
                )
            ).Status == 200
        );
        Assert.Equal("""{"n":19,"m":1}""", (await us.GetAsync(Row)).Text);
        await UntilAsync(async () => (await eu.SendAsync("PUT", Row, """{"n":20}""")).Status == 200);
        Assert.Equal("""{"n":20}""", (await us.GetAsync(Row)).Text);
        Assert.Empty((await us.GetAsync("/v1/conflicts?table=accounts")).Json.GetProperty("items").EnumerateArray());
    }

    [Fact]
    public void Only_who_has_heard_the_last_home_takes_its_place()
    {
        var mine = ImmutableArray.Create(new TableHome("", "eu", 1, null));
        var given = ImmutableArray.Create(new TableHome("", "us", 2, "eu"));
        Assert.Equal(mine, HomeDefinition.Merge(mine, given, "us", "de"));
        Assert.Equal(given, HomeDefinition.Merge(mine, given, "us", "eu"));
        Assert.Equal(given, HomeDefinition.Merge(mine, given, "de", "us"));
        Assert.Equal(given, HomeDefinition.Merge(given, mine, "us", "eu"));
        Assert.Equal(
            "us",
            HomeDefinition.SiteOf([new("", "eu", 1, null), new("a", "de", 1, null), new("ab", "us", 1, null)], "abc"u8)
        );
    }

    private static async Task ShareAsync(TestNode eu, TestNode us, string home)
    {
        await UntilAsync(async () =>
            (await eu.GetAsync("/v1/sites")).Text.Contains("\"eu\"", StringComparison.Ordinal)
            && (await us.GetAsync("/v1/sites")).Text.Contains("\"us\"", StringComparison.Ordinal)
        );
        Assert.Equal(
            201,
            (
                await eu.SendAsync(
                    "PUT",
                    "/v1/tables/accounts",
                    $$"""{"sites":["eu","us"],"conflicts":"home","home":{{home}}}"""
                )
            ).Status
        );
        await eu.SendAsync(
            "PUT",
            "/v1/sites/us",
            $$"""{"urls":["{{us.Self.Url.GetLeftPart(UriPartial.Authority)}}"]}"""
        );
        await us.SendAsync(
            "PUT",
            "/v1/sites/eu",
            $$"""{"urls":["{{eu.Self.Url.GetLeftPart(UriPartial.Authority)}}"]}"""
        );
        await us.HasTableAsync("accounts");
    }

    private static (int Status, string Code) Told(Answer answer) => (answer.Status, answer.Code);

    private static Task UntilAsync(Func<Task<bool>> holds) => Eventually.HoldsAsync("what both sites agree on", holds);
}
