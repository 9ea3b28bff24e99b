using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Headers mean what RFC 9110 and the draft on idempotency keys say, and may be query parameters.</summary>
public sealed class HttpStandardTests
{
    private const string Json = "application/json";
    private const string Lines = "application/x-ndjson";
    private const string Quoted = "Idempotency-Key: \"k\"";
    private const string Bare = "Idempotency-Key: k";

    [Theory]
    [InlineData("bytes 3-5/6", "foobar")]
    [InlineData("bytes 0-2/6", "foobar")]
    [InlineData("bytes 0-5/6", "foobar")]
    [InlineData("bytes 0-2/*", "foobar")]
    [InlineData("bytes 0-2/3", "bar")]
    public async Task Put_with_a_range_needs_the_whole_value(string range, string stored)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "foobar");

        var put = await node.PutAsync("a", "bar", $"Content-Range: {range}");

        Assert.Equal(stored == "bar" ? 200 : 400, put.Status);
        Assert.Equal(stored, (await node.GetAsync("/v1/kv/a")).Text);
    }

    [Fact]
    public async Task Every_operation_rejects_a_condition_that_it_does_not_check()
    {
        await using var node = await TestNode.LeaderAsync();
        foreach (var step in ApiTour.All.DistinctBy(static step => (step.Verb, step.Target.Split('?')[0])))
        {
            var described = step
                .Operation.GetProperty("parameters")
                .EnumerateArray()
                .Select(static parameter => ApiDocument.Resolve(parameter).GetProperty("name").GetString());
            foreach (var header in ((string?[])["If-Match", "If-None-Match"]).Except(described))
            {
                var path = step.Target.Split('?')[0];
                var answer = await node.SendAsync(step.Verb, path, body: null, $"{header}: *");
                Assert.True(
                    answer.Status == 400 && (step.Verb == "HEAD" || answer.Field == header),
                    $"{step.Verb} {path} with {header}: {answer.Status} {answer.Text}"
                );
            }
        }
    }

    [Theory, InlineData("/v1/kv"), InlineData("/v1/whoami")]
    public async Task Read_without_a_tag_matches_no_tag_of_a_cache(string path)
    {
        await using var node = await TestNode.LeaderAsync();

        Assert.Equal(200, (await node.GetAsync(path, "If-None-Match: W/\"5e-proxy\"")).Status);
    }

    /// <summary>In the conditions, NOW stands for the row's tag.</summary>
    [Theory]
    [InlineData("NOW", "\"99\"", 200, null)]
    [InlineData("NOW", "NOW", 304, "If-None-Match")]
    [InlineData("NOW", "*", 304, "If-None-Match")]
    [InlineData("*", "*", 304, "If-None-Match")]
    [InlineData("\"99\"", "NOW", 412, "If-Match")]
    public async Task If_match_is_checked_before_if_none_match(string match, string none, int read, string? failed)
    {
        await using var node = await TestNode.LeaderAsync();
        var tag = (await node.PutAsync("a", "old"))["ETag"];
        string[] headers =
        [
            $"If-Match: {(match == "NOW" ? tag : match)}",
            $"If-None-Match: {(none == "NOW" ? tag : none)}",
        ];

        Assert.Equal(read, (await node.GetAsync("/v1/kv/a", headers)).Status);
        var put = await node.PutAsync("a", "new", headers);

        Assert.Equal(failed, put.Status == 200 ? null : put.Field);
        Assert.Equal(failed is null ? 200 : 412, put.Status);
        Assert.Equal(failed is null ? "new" : "old", (await node.GetAsync("/v1/kv/a")).Text);
    }

    [Theory]
    [InlineData("/v1/kv", $"{Lines};q=0, {Json}", Json)]
    [InlineData("/v1/kv", $"{Lines};q=0.5, */*", Json)]
    [InlineData("/v1/kv", $"{Json}, {Lines}", Lines)]
    [InlineData("/v1/changes?from=1", $"{Lines};q=0, {Json}", Json)]
    [InlineData("/v1/changes?from=1", $"text/event-stream;q=0.1, {Lines};q=0.5", Lines)]
    [InlineData("/v1/changes?from=1", $"{Json}, text/plain, */*", Json)]
    [InlineData("/v1/changes?from=1", "*/*", "text/event-stream")]
    [InlineData("/metrics", "application/openmetrics-text;q=0, text/plain", "text/plain")]
    public async Task Response_has_the_type_that_accept_rates_highest(string target, string accept, string type)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "1");

        var answer = await node.SendAsync("HEAD", target, body: null, $"Accept: {accept}");

        Assert.StartsWith(type, answer["Content-Type"], StringComparison.Ordinal);
    }

    [Fact]
    public async Task Cursor_may_be_a_parameter_and_its_header_overrides_it()
    {
        await using var node = await TestNode.LeaderAsync();
        List<long> revisions = [];
        foreach (var key in (string[])["a", "b", "c"])
        {
            revisions.Add((await node.PutAsync(key, "1")).Json.GetProperty("revision").GetInt64());
        }

        Assert.Equal(revisions[1], await FirstAsync());
        Assert.Equal(revisions[2], await FirstAsync($"Last-Event-ID: {revisions[1]}"));
        Assert.Equal("Last-Event-ID", (await node.GetAsync("/v1/changes?last-event-id=1%402-99aabbcc")).Field);

        async Task<long> FirstAsync(params string[] headers)
        {
            var target = $"/v1/changes?table=kv&last-event-id={revisions[0]}";
            var batch = await node.GetAsync(target, [$"Accept: {Json}", .. headers]);
            return batch.Json.GetProperty("events")[0].GetProperty("revision").GetInt64();
        }
    }

    [Theory]
    [InlineData("hedge=other", "Raft-Hedge")]
    [InlineData("raftcluster-incarnation=other", "RaftCluster-Incarnation")]
    [InlineData("idempotency-repeat=true%0D%0AA:%20b", "idempotency-repeat")]
    [InlineData("idempotency-repeat=false&idempotency-repeat=true", "idempotency-repeat")]
    public async Task Parameter_is_checked_like_its_header(string query, string field)
    {
        await using var node = await TestNode.LeaderAsync();

        var put = await node.SendAsync("PUT", $"/v1/kv/a?{query}", "1");

        Assert.Equal((400, field), (put.Status, put.Field));
    }

    [Fact]
    public async Task Retry_marked_by_a_parameter_is_the_same_request()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/kv/a?idempotency-key=k&idempotency-repeat=false", "1");

        var retry = await node.SendAsync("PUT", "/v1/kv/a?idempotency-repeat=true;+age=5&idempotency-key=k", "1");

        Assert.Equal((201, "true"), (retry.Status, retry["Raft-Replayed"]));
    }

    [Theory, InlineData(Quoted, Bare), InlineData(Bare, Quoted), InlineData(Quoted, Quoted)]
    public async Task Idempotency_key_is_the_same_with_quotes(string first, string second)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "1", first);

        var retry = await node.PutAsync("a", "1", second);

        Assert.Equal((201, "true"), (retry.Status, retry["Raft-Replayed"]));
    }

    [Fact]
    public async Task Quoted_key_from_before_the_upgrade_finds_its_outcome()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.StateVersion = EntryFormats.Floor;
        await node.PutAsync("a", "1", Quoted);

        // The previous release would find this outcome only with the quotes, so the key without them is still free.
        Assert.Equal(201, (await node.PutAsync("b", "1", Bare)).Status);
        node.Consensus.StateVersion = EntryFormats.UnquotedKeys;
        var retry = await node.PutAsync("a", "1", Quoted);

        Assert.Equal((201, "true"), (retry.Status, retry["Raft-Replayed"]));
    }

    [Theory]
    [InlineData("QR==", "unused bits")]
    [InlineData("QQ", "padded with =")]
    [InlineData("Q-_A", "only letters, digits")]
    public async Task Invalid_base64_is_rejected_with_its_cause(string end, string cause)
    {
        await using var node = await TestNode.LeaderAsync();
        var text = new string('A', 32) + end;

        var put = await node.SendAsync(
            "POST",
            "/v1/txn",
            $$"""{"then":[{"op":"put","key":"a","value64":"{{text}}"}]}"""
        );
        var secret = await node.SendAsync("POST", "/v1/subscriptions/s/secret", $$"""{"secret":"whsec_{{text}}"}""");

        Assert.Contains(cause, put.Text, StringComparison.Ordinal);
        Assert.Contains(cause, secret.Text, StringComparison.Ordinal);
    }
}
