using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using static RaftCluster.Tests.Node.Http.LockCalls;

namespace RaftCluster.Tests.Node.Http.Locks;

/// <summary>
/// Waiting for a lock: in order, for as long as somebody waits, across clients that leave and leaders that change.
/// </summary>
public sealed class LockQueueTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Lock_waiters_are_served_in_order_of_arrival()
    {
        await using var node = await TestNode.LeaderAsync();
        await AcquireAsync(node, "x");
        var second = await WaitingAsync(node, node, "y");
        var third = await WaitingAsync(node, node, "z");
        Assert.Equal(["y", "z"], Waiters(node));

        await node.SendAsync("DELETE", "/v1/locks/a?owner=x");
        var served = await second;
        Assert.Equal((200, "y"), (served.Status, Text(served, "owner")));
        Assert.Equal(Number(served, "fence"), Row(node)!.Fence);
        Assert.Equal(["z"], Waiters(node));
        Assert.False(third.IsCompleted);
        await node.SendAsync("DELETE", $"/v1/locks/a?fence={Number(served, "fence")}");

        Assert.True(Number(await third, "fence") > Number(served, "fence"));
    }

    [Fact]
    public async Task A_wait_that_is_over_leaves_the_queue()
    {
        await using var node = await TestNode.LeaderAsync();
        await AcquireAsync(node, "x");

        var answer = await node.SendAsync("PUT", "/v1/locks/a?owner=y&wait=30ms");

        Assert.Equal(
            (409, "held", "x", true),
            (answer.Status, answer.Code, Text(answer, "holder"), answer.Json.GetProperty("retryable").GetBoolean())
        );
        Assert.Empty(Waiters(node));
        Assert.Equal([1L], LeaseIds(node));
    }

    [Fact]
    public async Task Waiter_at_a_stopping_node_is_told_and_keeps_its_place()
    {
        await using var node = await TestNode.LeaderAsync();
        await AcquireAsync(node, "x");
        var waiting = await WaitingAsync(node, node, "y");

        await node.StopGentlyAsync(Cancellation);

        var answer = await waiting;
        Assert.Equal(
            (504, "unknown", true),
            (answer.Status, answer.Outcome, answer.Json.GetProperty("retryable").GetBoolean())
        );
        Assert.Equal(["y"], Waiters(node));
    }

    [Fact]
    public async Task An_open_request_keeps_its_place_beyond_its_time_to_live()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        await using var node = await TestNode.LeaderAsync(time: time);
        await AcquireAsync(node, "x");
        var waiting = await WaitingAsync(node, node, "y", "ttl=100ms");
        var place = Row(node)!.Waiters[0].Lease;
        await Eventually.HoldsAsync("the request holds its lease", () => node.Leases.IsKeptAlive(place));

        // Another lease of the same length that nobody keeps ends meanwhile, twice.
        for (var times = 0; times < 2; times++)
        {
            var other = (await node.SendAsync("POST", "/v1/leases", """{"ttl":"100ms"}"""))
                .Json.GetProperty("id")
                .GetInt64();
            await AdvanceToEndAsync(other);
        }

        Assert.Equal(place, Row(node)!.Waiters[0].Lease);
        await node.SendAsync("DELETE", "/v1/locks/a?owner=x");
        Assert.Equal(place, Number(await waiting, "lease"));

        // From now on it lives by keep-alives alone.
        await AdvanceToEndAsync(place);
        Assert.Null(Row(node));

        Task AdvanceToEndAsync(long lease)
        {
            var ended = node.WaitForEndOfLeaseAsync(lease);
            return Eventually.HoldsAsync(
                "the lease has ended",
                () =>
                {
                    time.Advance(TimeSpan.FromMilliseconds(50));
                    return ended.IsCompletedSuccessfully;
                }
            );
        }
    }

    [Fact]
    public async Task A_client_that_leaves_gives_its_place_up()
    {
        await using var node = await TestNode.LeaderAsync();
        await AcquireAsync(node, "x");
        using (var leaving = new CancellationTokenSource())
        {
            var waiting = await WaitingAsync(node, node, "y", leaving: leaving);
            await leaving.CancelAsync();
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        }

        await node.WhenRowsAsync("nobody waits", () => Waiters(node).Length == 0);
        Assert.Equal("x", Row(node)!.Holder!.Owner);
    }

    [Fact]
    public async Task Lock_given_to_a_client_that_left_passes_on()
    {
        await using var node = await TestNode.LeaderAsync();
        await AcquireAsync(node, "x");
        using var leaving = new CancellationTokenSource();
        var left = await WaitingAsync(node, node, "y", "ttl=2s", leaving: leaving);
        var next = await WaitingAsync(node, node, "z");
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => left);

        // It is y's turn before its place is given up, and perhaps before y is known to be gone.
        await node.SendAsync("DELETE", "/v1/locks/a?owner=x");

        Assert.Equal((200, "z"), ((await next).Status, Text(await next, "owner")));
    }

    [Fact]
    public async Task Release_by_a_waiting_owner_ends_its_wait()
    {
        await using var node = await TestNode.LeaderAsync();
        await AcquireAsync(node, "x");
        var waiting = await WaitingAsync(node, node, "y");

        var left = await node.SendAsync("DELETE", "/v1/locks/a?owner=y", null, "Idempotency-Key: k");

        Assert.Equal(200, left.Status);
        Assert.Empty(Waiters(node));
        Assert.Equal((409, "held"), await CodeAsync(waiting));
        Assert.Equal("x", Row(node)!.Holder!.Owner);

        // A late repeat of that release does not end the owner's next wait.
        var again = await WaitingAsync(node, node, "y");
        Assert.Equal(200, (await node.SendAsync("DELETE", "/v1/locks/a?owner=y", null, "Idempotency-Key: k")).Status);
        Assert.Equal(409, (await node.SendAsync("DELETE", "/v1/locks/a?owner=nobody")).Status);
        await node.SendAsync("DELETE", "/v1/locks/a?owner=x");
        Assert.Equal("y", Text(await again, "owner"));
    }

    [Fact]
    public async Task Release_grants_nothing_to_a_waiter_that_is_known_to_be_gone()
    {
        await using var node = await TestNode.LeaderAsync(time: new FakeTimeProvider(DateTimeOffset.UtcNow));
        await AcquireAsync(node, "x");
        using var leaving = new CancellationTokenSource();
        var left = await WaitingAsync(node, node, "y", leaving: leaving);
        var next = await WaitingAsync(node, node, "z");
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => left);
        await Eventually.HoldsAsync("y is gone", () => node.Services.Locks.Visits.IsGone("a", "y"));

        var released = await node.SendAsync("DELETE", "/v1/locks/a?owner=x");

        Assert.Equal(released.Revision, Number(await next, "fence"));
    }

    [Fact]
    public async Task Waiter_that_asks_again_under_its_name_keeps_its_place()
    {
        var time = new FakeTimeProvider(DateTimeOffset.UtcNow);
        await using var node = await TestNode.LeaderAsync(time: time);
        var visits = node.Services.Locks.Visits;
        await AcquireAsync(node, "x");
        using var leaving = new CancellationTokenSource();
        var broken = await WaitingAsync(node, node, "y", leaving: leaving);
        var behind = await WaitingAsync(node, node, "z");
        await leaving.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => broken);
        await Eventually.HoldsAsync("y is gone", () => visits.IsGone("a", "y"));

        var again = node.SendAsync("PUT", "/v1/locks/a?owner=y&wait=1h");
        await Eventually.HoldsAsync("y is back", () => !visits.IsGone("a", "y"));

        // The grace of the broken request is over when another that broke later has lost its place.
        await AcquireAsync(node, "x", "b");
        using var other = new CancellationTokenSource();
        var given = await WaitingAsync(node, node, "w", leaving: other, name: "b");
        await other.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => given);
        await Eventually.HoldsAsync("w is gone", () => visits.IsGone("b", "w"));
        await Eventually.HoldsAsync(
            "nobody waits for b",
            () =>
            {
                time.Advance(LockVisits.Grace / 10);
                return Row(node, "b")!.Waiters.IsEmpty;
            }
        );

        Assert.Equal(["y", "z"], Waiters(node));
        await node.SendAsync("DELETE", "/v1/locks/a?owner=x");
        Assert.Equal("y", Text(await again, "owner"));
        Assert.False(behind.IsCompleted);
        await node.SendAsync("DELETE", "/v1/locks/a?owner=y");
        Assert.Equal("z", Text(await behind, "owner"));
    }

    [Fact]
    public async Task A_place_whose_lease_is_ended_is_lost()
    {
        await using var node = await TestNode.LeaderAsync();
        await AcquireAsync(node, "x");
        var waiting = await WaitingAsync(node, node, "y");

        await node.SendAsync("DELETE", $"/v1/leases/{Row(node)!.Waiters[0].Lease}");

        Assert.Equal((409, "held"), await CodeAsync(waiting));
    }

    [Fact]
    public async Task A_wait_goes_on_at_the_next_leader_in_its_place()
    {
        var (leader, follower) = await TestNode.PairAsync();
        await using (leader)
        await using (follower)
        {
            await AcquireAsync(follower, "x");
            // One waits through a follower, the other where the leader was.
            var first = await WaitingAsync(follower, leader, "y");
            var second = await WaitingAsync(leader, leader, "z");
            var before = Row(leader)!;

            leader.Consensus.LoseLeader();
            follower.Consensus.Lead();
            leader.Consensus.Leadership = new LeadershipInfo(
                Role.Follower,
                follower.Self,
                follower.Consensus.Leadership.Term
            );

            await follower.SendAsync("DELETE", "/v1/locks/a?owner=x");
            Assert.Equal(before.Waiters[0].Lease, Number(await first, "lease"));
            await leader.SendAsync("DELETE", "/v1/locks/a?owner=y");
            Assert.Equal(before.Waiters[1].Lease, Number(await second, "lease"));
        }
    }
}
