using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Tests.Node.Features.Devices;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Platform.Security;
using static RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.Node.Api.Access;

/// <summary>
/// An opaque value of another caller opens nothing outside the scopes of the caller that sends it.
/// <see cref="ClientPositionTests"/> has page tokens and the positions of feeds.
/// </summary>
public sealed class BorrowedValueTests : LimitedPair
{
    private const string Subscription = "/v1/subscriptions/jobs";

    [Fact]
    public async Task Idempotency_key_replays_nothing_of_another_scope()
    {
        const string Body = """{"then":[{"op":"put","key":"bob/1","value":"x"},{"op":"get","key":"bob/2"}]}""";
        const string Key = "Idempotency-Key: one";
        var (ada, bob) = (await HeaderOfAsync("ada"), await HeaderOfAsync("bob"));
        Assert.Equal(200, (await Leader.Node.SendAsync("POST", "/v1/txn", Body, bob, Key)).Status);

        var copied = await Leader.Node.SendAsync("POST", "/v1/txn", Body, ada, Key);
        var own = await Leader.Node.PutAsync("ada/1", "x", ada, Key);

        Assert.Equal((403, 201, null), (copied.Status, own.Status, own["Raft-Replayed"]));
        Assert.Equal("true", (await Leader.Node.SendAsync("POST", "/v1/txn", Body, bob, Key))["Raft-Replayed"]);
    }

    [Fact]
    public async Task Client_that_poses_as_a_site_does_not_choose_its_requests_hash()
    {
        string[] headers = [await HeaderOfAsync("ada"), "Idempotency-Key: one", $"Raft-From-Site: us {0:x32}"];
        Assert.Equal(200, (await Leader.Node.SendAsync("POST", "/v1/txn", BodyOf("ada/1"), headers)).Status);

        var other = await Leader.Node.SendAsync("POST", "/v1/txn", BodyOf("ada/2"), headers);

        Assert.Equal((422, null), (other.Status, other["Raft-Replayed"]));

        static string BodyOf(string key) =>
            $$"""{"then":[{"op":"put","key":"{{key}}","value":"x"},{"op":"range","prefix":"ada/"}]}""";
    }

    [Fact]
    public async Task Session_token_opens_no_rows_and_delays_no_other_caller()
    {
        var (ada, bob) = (await HeaderOfAsync("ada"), await HeaderOfAsync("bob"));
        var borrowed = (await Leader.Node.PutAsync("bob/1", "x", bob))["Raft-Session"];
        var future = new SessionToken(TestNode.ClusterId, 1, long.MaxValue);

        Assert.Equal(403, (await Leader.Node.GetAsync("/v1/kv/bob/1", ada, $"Raft-Session: {borrowed}")).Status);
        await Leader.Node.GetAsync("/v1/kv/ada/1", ada, $"Raft-Session: {future}", "Raft-Wait: 10ms");

        var read = await Leader.Node.GetAsync("/v1/kv/bob/1", bob, $"Raft-Session: {borrowed}");
        Assert.Equal((200, borrowed), (read.Status, read["Raft-Session"]));
    }

    [Fact]
    public async Task Device_id_opens_no_rows()
    {
        await Leader.DoAsync("PUT /v1/tables/t {}");
        var (ada, bob) = (await HeaderOfAsync("ada"), await HeaderOfAsync("bob"));
        await Leader.Node.SendAsync("POST", "/v1/uploads", Upload(1, "null", """{"n":1}"""), bob);

        var retry = await Leader.Node.SendAsync("POST", "/v1/uploads", Upload(1, "null", "{}"), ada);
        var next = await Leader.Node.SendAsync("POST", "/v1/uploads", Upload(2, """{"n":1}""", "null"), ada);

        Assert.Equal("out-of-step", retry.Code);
        Assert.DoesNotContain("bob", retry.Text, StringComparison.Ordinal);
        Assert.Equal(["forbidden"], UploadTests.CodesOf(next));
        Assert.Equal("""{"n":1}""", (await Leader.DoAsync("GET /v1/tables/t/rows/bob/1")).Text);

        static string Upload(int number, string seen, string value) =>
            UploadTests.Upload(number, UploadTests.Write("w", UploadTests.Row("bob/1", seen, value)));
    }

    [Fact]
    public async Task Context_of_a_row_without_a_leader_changes_no_other_row()
    {
        await using var node = await GuardedNode.StartAsync();
        await node.DoAsync("PUT /v1/tables/t {'leaderless':{},'conflicts':'record'}");
        await node.DoAsync("PUT /v1/tables/t/rows/bob/1 {'n':1}");
        var resolve = $"Raft-Resolve: {(await node.DoAsync("GET /v1/tables/t/rows/bob/1"))["Raft-Context"]}";
        var ada = $"Authorization: Bearer {await node.MakeTokenAsync("ada", "{'role':'write','on':['t/ada/']}")}";

        Assert.Equal(403, (await node.Node.SendAsync("DELETE", "/v1/tables/t/rows/bob/1", null, ada, resolve)).Status);
        Assert.Equal(400, (await node.Node.SendAsync("PUT", "/v1/tables/t/rows/ada/1", "{}", ada, resolve)).Status);
        Assert.Equal("""{"n":1}""", (await node.DoAsync("GET /v1/tables/t/rows/bob/1")).Text);
    }

    [Fact]
    public async Task Claim_is_settled_and_extended_only_within_the_scope()
    {
        var ada = await HeaderOfAsync("ada");
        await Leader.DoAsync($"PUT {Subscription} {{'table':'kv','prefix':'bob/'}}");
        await Leader.DoAsync("PUT /v1/kv/bob/1 x");
        var claim = (await Leader.DoAsync($"POST {Subscription}/take?wait=1m")).Json.GetProperty("claim");

        foreach (var action in (string[])["settle", "extend"])
        {
            var response = await Leader.Node.SendAsync(
                "POST",
                $"{Subscription}/{action}",
                $$"""{"claim":{{claim}}}""",
                ada
            );
            Assert.Equal(403, response.Status);
        }
    }

    [Fact]
    public async Task Narrowed_subscription_delivers_no_unfinished_event_of_its_old_scope()
    {
        var ada = await HeaderOfAsync("ada");
        await Leader.DoAsync($"PUT {Subscription} {{'table':'kv','claimFor':'1s'}}");
        await Leader.DoAsync("PUT /v1/kv/bob/1 x");
        await Leader.DoAsync($"POST {Subscription}/take?wait=1m");

        await Leader.DoAsync($"PUT {Subscription} {{'table':'kv','prefix':'ada/','claimFor':'1s'}}");
        await Leader.DoAsync("PUT /v1/kv/ada/1 x");

        var taken = await Leader.Node.SendAsync("POST", $"{Subscription}/take?wait=1m", null, ada);
        Assert.Contains("ada/1", taken.Text, StringComparison.Ordinal);
        Assert.DoesNotContain("bob/1", taken.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Watch_id_means_nothing_on_another_stream()
    {
        var admin = new EtcdClient(Leader.Node, ("token", GuardedNode.Admin));
        var ada = new EtcdClient(Leader.Node, ("token", (await HeaderOfAsync("ada")).Split(' ')[^1]));
        await using var other = await admin.WatchAsync(new() { Key = Text("bob/1"), WatchId = 7 });
        await using var own = await ada.WatchAsync(new() { Key = Text("ada/1"), WatchId = 7 });

        await Leader.DoAsync("PUT /v1/kv/bob/1 x");
        await own.SendAsync(new WatchRequest { CancelRequest = new() { WatchId = 7 } });
        Assert.True((await own.ReadAsync<WatchResponse>()).Canceled);

        Assert.Single((await other.ReadAsync<WatchResponse>()).Events);
        await Leader.DoAsync("PUT /v1/kv/bob/1 y");
        Assert.Single((await other.ReadAsync<WatchResponse>()).Events);
    }

    [Fact]
    public async Task Lease_with_a_chosen_id_does_not_become_the_next_lease_of_another()
    {
        var ada = await HeaderOfAsync("ada");
        var chosen = Leader.Node.Store.Applied.Revision + 2;
        await Leader.Node.SendAsync("POST", "/v3/lease/grant", $$"""{"ID":{{chosen}},"TTL":600}""", ada);

        await Leader.DoAsync("PUT /v1/kv/bob/1?ttl=1h x");

        Assert.Equal(200, (await Leader.Node.SendAsync("DELETE", $"/v1/leases/{chosen}", null, ada)).Status);
        await Leader.DoAsync("GET /v1/kv/bob/1");
    }

    /// <summary>Returns the header of a new token for one user's rows.</summary>
    private async Task<string> HeaderOfAsync(string user) =>
        "Authorization: Bearer "
        + await Leader.MakeTokenAsync(user, $"{{'role':'write','on':['kv/{user}/','t/{user}/']}}");
}
