using System.Net.Mime;
using CloudNative.CloudEvents.SystemTextJson;
using RaftCluster.Node.Features.Subscriptions.Webhooks;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Subscriptions.Webhooks;

/// <summary>A node pushes to the test's own receiver, and libraries of others read what arrives.</summary>
public sealed class PushTests : IAsyncLifetime
{
    private const string Path = "/v1/subscriptions/hook";

    private MockReceiver _receiver = null!;
    private TestNode _node = null!;

    public async ValueTask InitializeAsync()
    {
        _receiver = await MockReceiver.StartAsync();
        var allowed = HostAllowList.ForWebhooks.Allow(_receiver.Url.Authority, Assert.Fail);
        _node = await TestNode.LeaderAsync(options => options with { WebhookAllow = allowed });
        _node.DateChanges();
    }

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        await _receiver.DisposeAsync();
    }

    [Fact]
    public async Task Change_arrives_signed_and_with_the_headers_of_the_user()
    {
        var secret = await DefineAsync(push: ""","headers":{"Authorization":"Bearer t"}""");
        await _node.PutAsync("a", "€");

        var push = await _receiver.NextAsync();
        var data = push.Json.GetProperty("data");
        Assert.True(push.IsSignedWith(secret));
        Assert.Equal("Bearer t", push.Headers.Authorization);
        Assert.Equal("raftcluster.row.insert", push.Json.GetProperty("type").GetString());
        Assert.Equal(data.GetProperty("at").GetString(), push.Json.GetProperty("timestamp").GetString());
        Assert.Equal(data.GetProperty("id").GetString(), push.Id);
        Assert.Equal("€", data.GetProperty("after").GetProperty("value").GetString());
    }

    [Fact]
    public async Task Node_without_the_option_rejects_a_push_and_names_it()
    {
        await using var node = await TestNode.LeaderAsync();
        var refused = await node.SendAsync("PUT", Path, $$$"""{"push":{"url":"{{{_receiver.Url}}}"}}""");

        Assert.InRange(refused.Status, 400, 499);
        Assert.Contains("--webhook-allow 127.0.0.1", refused.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Library_reads_a_cloud_event_of_any_key()
    {
        await DefineAsync(""","format":"cloudevents" """);
        await _node.PutAsync("a/b%0A%E2%82%AC", "1");

        var push = await _receiver.NextAsync();
        var read = new JsonEventFormatter().DecodeStructuredModeMessage(
            push.Body,
            new ContentType(push.Headers.ContentType!),
            null
        );
        Assert.Equal("application/cloudevents+json", push.Headers.ContentType);
        Assert.Equal((push.Id, "raftcluster.row.insert", "kv/a/b%0A%E2%82%AC"), (read.Id, read.Type, read.Subject));
        Assert.Equal("/raftcluster/raft", read.Source!.OriginalString);
        Assert.Equal("a/b\n€", Assert.IsType<System.Text.Json.JsonElement>(read.Data).GetProperty("key").GetString());
    }

    [Fact]
    public async Task Library_reads_a_batch_of_cloud_events()
    {
        var secret = await DefineAsync(""","format":"cloudevents" """, ""","most":10""");
        await _node.SendAsync(
            "POST",
            "/v1/txn",
            """{"then":[{"op":"put","key":"a","value":"1"},{"op":"put","key":"b","value":"2"}]}"""
        );

        List<string?> subjects = [];
        while (subjects.Count < 2)
        {
            var push = await _receiver.NextAsync();
            Assert.True(push.IsSignedWith(secret));
            Assert.Equal("application/cloudevents-batch+json", push.Headers.ContentType);
            subjects.AddRange(
                new JsonEventFormatter()
                    .DecodeBatchModeMessage(push.Body, new ContentType(push.Headers.ContentType!), null)
                    .Select(read => read.Subject)
            );
        }

        Assert.Equal(["kv/a", "kv/b"], subjects.Order(StringComparer.Ordinal));
    }

    [Fact]
    public async Task Debezium_envelope_has_the_row_before_a_delete()
    {
        await _node.PutAsync("a", "1");
        await DefineAsync(""","format":"debezium" """);
        var deleted = await _node.SendAsync("DELETE", "/v1/kv/a");

        var push = await _receiver.NextAsync();
        var source = push.Json.GetProperty("source");
        Assert.Equal("d", push.Json.GetProperty("op").GetString());
        Assert.Equal("1", push.Json.GetProperty("before").GetProperty("value").GetString());
        Assert.Equal(push.Id, source.GetProperty("id").GetString());
        Assert.Equal(deleted.Revision, source.GetProperty("revision").GetInt64());
    }

    [Theory]
    [InlineData("", false, """{"n":1}""")]
    [InlineData(""","keyColumn":true""", false, """{"key":"k","n":1}""")]
    [InlineData("", true, """{"key":"k","n":1}""")]
    [InlineData(""","keyColumn":false""", true, """{"n":1}""")]
    public async Task Debezium_row_has_its_key_if_asked_or_made_by_0_4_0(string members, bool isEarlier, string row)
    {
        await _node.ExpectAsync(201, "PUT", "/v1/tables/t", "{}");
        await DefineAsync();
        if (isEarlier)
        {
            await _node.StoreOwnerAsync("hook", """{"hasQuota":false,"hasOwnIds":true}""");
        }

        var definition = $$"""{"push":{"url":"{{_receiver.Url}}","timeout":"5m"},"format":"debezium"{{members}} }""";
        await _node.ExpectAsync(200, "PUT", Path, definition);
        await _node.ExpectAsync(201, "PUT", "/v1/tables/t/rows/k", """{"n":1}""");

        Assert.Equal(row, (await _receiver.NextAsync()).Json.GetProperty("after").GetRawText());
    }

    [Fact]
    public async Task Failing_event_keeps_its_id_and_its_dead_letter_only_the_status()
    {
        _receiver.AnswerWith(500);
        await DefineAsync(""","retries":["100ms"]""");
        await _node.PutAsync("a", "1");

        Assert.Equal((await _receiver.NextAsync()).Id, (await _receiver.NextAsync()).Id);
        await AwaitAsync("\"dead\":1,");
        var letters = (await _node.GetAsync($"{Path}/dead")).Text;
        Assert.Contains("the receiver answered 500", letters, StringComparison.Ordinal);
        Assert.DoesNotContain("private words", letters + (await _node.GetAsync(Path)).Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Gone_pauses_and_resume_delivers_the_same_event()
    {
        _receiver.AnswerWith(410);
        await DefineAsync();
        await _node.PutAsync("a", "1");
        var first = await _receiver.NextAsync();
        await AwaitAsync("\"state\":\"paused\"");

        _receiver.AnswerWith(200);
        await _node.SendAsync("POST", $"{Path}/resume");
        Assert.Equal(first.Id, (await _receiver.NextAsync()).Id);
    }

    [Fact]
    public async Task No_more_requests_are_open_than_concurrency_allows()
    {
        var release = new TaskCompletionSource();
        _receiver.Answer = (_, _) => release.Task;
        await DefineAsync(push: ""","concurrency":2""");
        foreach (var key in (string[])["a", "b", "c", "d"])
        {
            await _node.PutAsync(key, "1");
        }

        await _receiver.NextAsync();
        await _receiver.NextAsync();
        await AwaitAsync("\"open\":4");
        var claimed = (await _node.GetAsync(Path)).Json.GetProperty("claimed").GetInt32();
        var more = _receiver.Unread;
        release.SetResult();

        Assert.Equal((2, 0), (claimed, more));
        await AwaitAsync("\"delivered\":4");
    }

    [Fact]
    public async Task Push_waits_for_a_socket_and_no_attempt_fails()
    {
        var sockets = _node.Services.Budgets.WebhookSockets;
        using var others = sockets.Open();
        others.Resize(sockets.Available);
        await DefineAsync();
        await _node.PutAsync("a", "1");
        await Eventually.HoldsAsync("a waiter", () => Task.FromResult(sockets.HasWaiters));
        Assert.Equal(0, _receiver.Unread);

        others.Dispose();

        Assert.Equal("1", (await _receiver.NextAsync()).Json.GetProperty("data").Text("attempt"));
        await _node.SendAsync("DELETE", Path);
        await Eventually.HoldsAsync("no socket", () => Task.FromResult(sockets.Used == 0));
    }

    [Fact]
    public async Task Receiver_that_hangs_leaves_the_last_sockets_to_other_pushes()
    {
        var (sockets, release) = (_node.Services.Budgets.WebhookSockets, new TaskCompletionSource());
        using var others = sockets.Open();
        others.Resize(sockets.Available - 2);
        _receiver.Answer = (_, _) => release.Task;
        await DefineAsync(""","prefix":"h" """);
        await _node.PutAsync("h1", "1");
        await _node.PutAsync("h2", "1");
        await _receiver.NextAsync();
        await AwaitAsync("\"open\":2");

        await _node.SubscribeAsync($$$"""{"prefix":"g","push":{"url":"{{{_receiver.Url}}}"}}""");
        await _node.PutAsync("g", "1");

        var next = await _receiver.NextAsync();
        release.SetResult();
        Assert.Equal("g", next.Json.GetProperty("data").Text("key"));
    }

    [Theory]
    [InlineData(1024, true)]
    [InlineData(1025, false)]
    public void Subject_has_a_key_of_up_to_one_kibibyte(int length, bool isNamed)
    {
        var (key, body) = (new string('k', length), new System.Buffers.ArrayBufferWriter<byte>());
        var json = $$"""{"id":"1","at":"2026-01-01T00:00:00Z","op":"insert","table":"kv","key":"{{key}}"}""";

        new CloudEventJson("raft").Write(body, System.Text.Encoding.UTF8.GetBytes(json));

        var subject = System.Text.Json.JsonElement.Parse(body.WrittenSpan).Text("subject");
        Assert.Equal(isNamed ? $"kv/{key}" : "kv", subject);
    }

    [Fact]
    public async Task Every_secret_of_the_last_day_verifies()
    {
        List<string> secrets = [await DefineAsync()];
        while (secrets.Count < 4)
        {
            secrets.Add((await _node.ExpectAsync(200, "POST", $"{Path}/secret")).Json.Text("secret"));
        }

        await _node.PutAsync("a", "1");

        var push = await _receiver.NextAsync();
        Assert.All(secrets, secret => Assert.True(push.IsSignedWith(secret)));
    }

    [Fact]
    public async Task Both_secrets_verify_after_a_new_one()
    {
        var former = await DefineAsync();
        var secret = (await _node.SendAsync("POST", $"{Path}/secret")).Json.GetProperty("secret").GetString()!;
        await _node.PutAsync("a", "1");

        var push = await _receiver.NextAsync();
        Assert.NotEqual(former, secret);
        Assert.Equal((true, true), (push.IsSignedWith(secret), push.IsSignedWith(former)));
    }

    [Fact]
    public async Task Metrics_count_deliveries_and_end_with_the_subscription()
    {
        await DefineAsync();
        await _node.PutAsync("a", "1");
        await AwaitAsync("\"delivered\":1");
        Assert.Contains(
            "raftcluster_subscription_attempts_total{subscription=\"hook\",outcome=\"delivered\"} 1",
            (await _node.GetAsync("/metrics")).Text,
            StringComparison.Ordinal
        );

        await _node.SendAsync("DELETE", Path);
        await Eventually.HoldsAsync(
            "metrics without it",
            async () =>
                !(await _node.GetAsync("/metrics")).Text.Contains("subscription=\"hook\"", StringComparison.Ordinal)
        );
    }

    /// <summary>Defines the subscription with further members, and tells its secret.</summary>
    private async Task<string> DefineAsync(string members = "", string push = "")
    {
        var answer = await _node.SendAsync(
            "PUT",
            Path,
            $"{{\"push\":{{\"url\":\"{_receiver.Url}\",\"timeout\":\"5m\"{push}}}{members}}}"
        );
        Assert.True(answer.Status == 201, answer.Text);
        return answer.Json.GetProperty("secret").GetString()!;
    }

    private Task AwaitAsync(string part) =>
        Eventually.HoldsAsync(
            $"a status with {part}",
            async () => (await _node.GetAsync(Path)).Text.Contains(part, StringComparison.Ordinal)
        );
}
