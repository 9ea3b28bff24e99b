namespace RaftCluster.Tests.Node.Http.Rows;

/// <summary>Single keys, over both versions of HTTP.</summary>
public sealed class KvTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_value_is_written_read_replaced_and_removed(bool http2)
    {
        await using var node = await TestNode.LeaderAsync();
        var http = http2 ? node.Http2 : node.Http;

        var made = await TestNode.SendAsync(http, "PUT", "/v1/kv/a", "one"u8.ToArray(), "Content-Type: text/plain");
        Assert.Equal((201, """{"revision":1,"version":1}"""), (made.Status, made.Text));
        Assert.Equal("\"1\"", made["ETag"]);
        Assert.Equal(http2 ? 2 : 1, made.Version.Major);

        var replaced = await TestNode.SendAsync(http, "PUT", "/v1/kv/a", [0, 255, 7]);
        Assert.Equal((200, """{"revision":2,"version":2}"""), (replaced.Status, replaced.Text));

        var read = await TestNode.SendAsync(http, "GET", "/v1/kv/a", null);
        Assert.Equal(200, read.Status);
        Assert.Equal([0, 255, 7], read.Bytes);
        Assert.Equal(
            ("\"2\"", "2", "application/octet-stream"),
            (read["ETag"], read["Raft-Version"], read["Content-Type"])
        );

        var before = await TestNode.SendAsync(http, "GET", "/v1/kv/a?rev=1", null);
        Assert.Equal(("one", "\"1\"", "text/plain"), (before.Text, before["ETag"], before["Content-Type"]));

        var head = await TestNode.SendAsync(http, "HEAD", "/v1/kv/a", null);
        Assert.Equal((200, 0, "3", "\"2\""), (head.Status, head.Bytes.Length, head["Content-Length"], head["ETag"]));

        var removed = await TestNode.SendAsync(http, "DELETE", "/v1/kv/a", null);
        Assert.Equal((200, """{"revision":3,"deleted":true}"""), (removed.Status, removed.Text));
        Assert.Equal("absent", (await TestNode.SendAsync(http, "GET", "/v1/kv/a", null)).Code);
        Assert.Equal("absent", (await TestNode.SendAsync(http, "DELETE", "/v1/kv/a", null)).Code);
        Assert.Equal(404, (await TestNode.SendAsync(http, "HEAD", "/v1/kv/a", null)).Status);
        Assert.Equal(3, node.Store.Applied.Revision);
    }

    [Fact]
    public async Task A_body_that_says_it_is_encoded_is_rejected_for_no_reader_would_know()
    {
        await using var node = await TestNode.LeaderAsync();
        foreach (
            var (verb, target) in ((string, string)[])[("PUT", "/v1/kv/a"), ("POST", "/v1/txn"), ("POST", "/v1/leases")]
        )
        {
            var refused = await TestNode.SendAsync(node.Http, verb, target, [31, 139], "Content-Encoding: gzip");
            Assert.Equal((415, "unsupported-media-type"), (refused.Status, refused.Code));
        }

        Assert.Equal(
            201,
            (await TestNode.SendAsync(node.Http, "PUT", "/v1/kv/a", [31, 139], "Content-Encoding: identity")).Status
        );
    }

    [Theory]
    [InlineData("text/plain; name=\"café.txt\"")]
    [InlineData("text/plain; name=\"\u001b[31m\"")]
    public async Task A_media_type_that_could_not_go_out_again_is_rejected(string type)
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("a", "before");

        foreach (var target in new[] { "/v1/kv/a", "/v1/kv/a?ttl=10s" })
        {
            var answer = await TestNode.SendRawAsync(
                node,
                $"PUT {target} HTTP/1.1\r\nHost: localhost\r\nContent-Type: {type}\r\nContent-Length: 1\r\n\r\nx"
            );

            Assert.StartsWith("HTTP/1.1 400", answer, StringComparison.Ordinal);
        }

        Assert.Equal("before", (await node.GetAsync("/v1/kv/a")).Text);
    }

    [Fact]
    public async Task A_row_with_such_a_type_from_before_can_be_read()
    {
        await using var node = await TestNode.LeaderAsync();
        node.Consensus.Do(
            new RaftCluster.StateMachine.Command.Put(
                "kv",
                "a"u8.ToArray(),
                "hello"u8.ToArray(),
                "text/plain; name=é",
                RaftCluster.StateMachine.Precondition.None
            )
        );

        var answer = await node.GetAsync("/v1/kv/a");

        Assert.Equal((200, "hello", "application/octet-stream"), (answer.Status, answer.Text, answer["Content-Type"]));
    }

    [Theory]
    [InlineData("/v1/kv/a")]
    [InlineData("/v1/kv/a?ttl=1h")]
    public async Task A_row_keeps_its_type_when_curl_states_none(string target)
    {
        const string Curl = "Content-Type: application/x-www-form-urlencoded";
        await using var node = await TestNode.LeaderAsync();
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/kv/new", "x", Curl)).Status);
        await node.PutAsync("a", "{}", "Content-Type: application/json");

        await node.SendAsync("PUT", target, """{"port":81}""", Curl, "If-Match: \"2\"");

        Assert.Equal(
            ("application/json", """{"port":81}"""),
            ((await node.GetAsync("/v1/kv/a"))["Content-Type"], (await node.GetAsync("/v1/kv/a")).Text)
        );
        Assert.Equal("application/x-www-form-urlencoded", (await node.GetAsync("/v1/kv/new"))["Content-Type"]);
    }

    [Fact]
    public async Task A_parameter_that_is_written_out_is_told_by_its_short_name()
    {
        await using var node = await TestNode.LeaderAsync();

        Assert.EndsWith(
            "; did you mean rev?",
            (await node.GetAsync("/v1/kv/a?revision=2")).Json.GetProperty("detail").GetString(),
            StringComparison.Ordinal
        );
    }
}
