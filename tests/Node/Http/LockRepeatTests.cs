using System.Text.Json;
using RaftCluster.Node.Core.Leases;
using static RaftCluster.Tests.Node.Http.LockCalls;

namespace RaftCluster.Tests.Node.Http;

/// <summary>
/// A lock that is asked for again, by the same owner or under the same key: the answer says what is true now.
/// </summary>
public sealed class LockRepeatTests
{
    private const string Key = "Idempotency-Key: one";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_grant_that_was_lost_since_is_not_given_again_under_its_key()
    {
        await using var node = await TestNode.LeaderAsync();
        const string Target = "/v1/locks/a?owner=x&ttl=100ms";
        var granted = await node.SendAsync("PUT", Target, null, Key);
        Assert.Equal(200, granted.Status);
        // Nobody keeps it alive.
        await node.WaitForEndOfLeaseAsync(Number(granted, "lease"));

        var free = await node.SendAsync("PUT", Target, null, Key);
        Assert.Equal((409, "conflict", "not-applied", false), Told(free));
        Assert.Null(Row(node));

        var other = await AcquireAsync(node, "y");
        var held = await node.SendAsync("PUT", Target, null, Key);
        Assert.Equal((409, "held", "not-applied", false), Told(held));
        Assert.Equal(("y", Number(other, "fence")), (Text(held, "holder"), Number(held, "fence")));
        Assert.Equal("y", Row(node)!.Holder!.Owner);
    }

    [Fact]
    public async Task A_later_holding_of_the_same_owner_is_not_that_of_the_key()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.SendAsync("PUT", "/v1/locks/a?owner=x", null, Key);
        await node.SendAsync("DELETE", "/v1/locks/a?owner=x");
        var later = await AcquireAsync(node, "x");

        var answer = await node.SendAsync("PUT", "/v1/locks/a?owner=x", null, Key);

        Assert.Equal((409, "held", "not-applied", false), Told(answer));
        Assert.Equal(("x", Number(later, "fence")), (Text(answer, "holder"), Number(answer, "fence")));
    }

    [Theory]
    [InlineData("/v1/locks/a?owner=y")]
    [InlineData("/v1/locks/a?owner=y&wait=30ms")]
    public async Task Rejected_lock_request_succeeds_under_its_key_once_the_lock_is_free(string target)
    {
        await using var node = await TestNode.LeaderAsync();
        await AcquireAsync(node, "x");
        Assert.Equal((409, "held", "not-applied", true), Told(await node.SendAsync("PUT", target, null, Key)));
        Assert.Equal((409, "held", "not-applied", true), Told(await node.SendAsync("PUT", target, null, Key)));
        await node.SendAsync("DELETE", "/v1/locks/a?owner=x");

        var served = await node.SendAsync("PUT", target, null, Key);
        var again = await node.SendAsync("PUT", target, null, Key);

        Assert.Equal((200, "y", null), (served.Status, Text(served, "owner"), served["Raft-Replayed"]));
        Assert.Equal((200, Number(served, "fence")), (again.Status, Number(again, "fence")));
    }

    [Fact]
    public async Task Rejected_guards_are_taken_under_the_same_key_once_there_is_room()
    {
        await using var node = await TestNode.LeaderAsync();
        for (var from = 0; from < 64; from += 16)
        {
            await node.SendAsync(
                "PUT",
                $"/v1/locks/a?owner=x&{string.Join('&', Enumerable.Range(from, 16).Select(at => $"guard={at}"))}"
            );
        }

        Assert.Equal(
            (409, "conflict", "not-applied", false),
            Told(await node.SendAsync("PUT", "/v1/locks/a?owner=x&guard=more", null, Key))
        );
        await node.SendAsync("DELETE", "/v1/locks/a?owner=x&guard=drop");

        Assert.Equal(200, (await node.SendAsync("PUT", "/v1/locks/a?owner=x&guard=more", null, Key)).Status);
    }

    [Theory]
    [InlineData("Accept: */*")]
    [InlineData(Key)]
    public async Task Asking_again_is_a_sign_of_life(string header)
    {
        await using var node = await TestNode.LeaderAsync();
        var held = await node.SendAsync("PUT", "/v1/locks/a?owner=x&ttl=1h", null, header);
        // Another lease of the same length that begins later, and would end later.
        var other = (await node.SendAsync("POST", "/v1/leases", """{"ttl":"1h"}""")).Json.GetProperty("id").GetInt64();

        var again = await node.SendAsync("PUT", "/v1/locks/a?owner=x&ttl=1h", null, header);

        Assert.Equal((200, Number(held, "fence")), (again.Status, Number(again, "fence")));
        var ofLock = await RemainingAsync(node, Number(held, "lease"));
        Assert.True(ofLock > await RemainingAsync(node, other));
    }

    [Fact]
    public async Task Lock_request_repeated_with_another_ttl_is_told_the_valid_one()
    {
        await using var node = await TestNode.LeaderAsync();
        Assert.Equal("30s", Text(await node.SendAsync("PUT", "/v1/locks/a?owner=x&ttl=30s"), "ttl"));

        var again = await node.SendAsync("PUT", "/v1/locks/a?owner=x&ttl=1h");

        Assert.Equal("30s", Text(again, "ttl"));
        Assert.InRange(await RemainingAsync(node, Number(again, "lease")), TimeSpan.Zero, TimeSpan.FromSeconds(30));
    }

    private static async Task<TimeSpan> RemainingAsync(TestNode node, long lease) =>
        Assert.IsType<LeaseResponse.Alive>(await node.Leases.GetAsync(lease, Cancellation)).Remaining;

    private static (int, string, string, bool) Told(Answer answer) =>
        (
            answer.Status,
            answer.Code,
            answer.Outcome,
            answer.Json.GetProperty("retryable").ValueKind == JsonValueKind.True
        );
}
