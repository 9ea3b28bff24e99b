using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Leases;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Http.Members;
using RaftCluster.Tests.Node.Platform.Security;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Core.Leases;

/// <summary>Renewals through the API, while the leader has yet to apply other writes.</summary>
public sealed class DelayedRenewalTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Session_ahead_of_the_leader_renews_only_in_its_timeline()
    {
        await using var node = await TestNode.LeaderAsync(prepare: static node => node.Consensus.StartOn([]));
        var granted = await node.SendAsync("POST", "/v1/leases", """{"ttl":"1h"}""");
        Assert.True(SessionToken.TryParse(granted["Raft-Session"], out var token));
        var ahead = token with { Revision = token.Revision + 1 };
        var path = $"/v1/leases/{granted.Json.GetProperty("id")}";

        var renewed = await node.SendAsync("PUT", path, null, $"Raft-Session: {ahead}");
        var lost = await node.SendAsync("PUT", path, null, $"Raft-Session: {ahead with { Timeline = 7 }}");

        Assert.Equal((200, 400), (renewed.Status, lost.Status));
    }

    [Theory]
    [InlineData("second", true)]
    [InlineData("first", false)]
    public async Task Holder_whose_request_waits_keeps_its_lock_unless_rejected(string key, bool keeps)
    {
        var time = new FakeTimeProvider();
        await using var node = await TestNode.LeaderAsync(time: time);
        var granted = await node.SendAsync("PUT", "/v1/locks/job?owner=me&ttl=2s", null, "Idempotency-Key: first");
        var lease = granted.Json.GetProperty("lease").GetInt64();

        // A request that came before this would pause on the fake clock.
        await Eventually.HoldsAsync("the leases are loaded", () => node.Leases.LoadedTerm > 0);
        node.Consensus.Proposing = _ =>
        {
            node.Consensus.Proposing = null;
            time.Advance(TimeSpan.FromSeconds(2));
        };

        var again = await node.SendAsync("PUT", "/v1/locks/job?owner=me&ttl=3s", null, $"Idempotency-Key: {key}");

        Assert.Equal(keeps, again.Status == 200);
        Assert.Equal(TimeSpan.FromSeconds(keeps ? 2 : 0), node.Leases.Peek(lease) ?? TimeSpan.Zero);
    }

    [Fact]
    public void Overdue_lease_ends_only_once_its_renewal_is_decided()
    {
        var (expiries, ttl) = (new LeaseExpiries(), TimeSpan.FromHours(1));
        expiries.Undecided.Add(1);
        expiries.Add(1, 1, ttl, now: default);

        Assert.Empty(expiries.TakeDue(ttl, maxCount: 1));
        expiries.Undecided.Remove(1);
        Assert.Single(expiries.TakeDue(ttl + LeaseService.Pause, maxCount: 1));
    }

    [Theory]
    [Long]
    [InlineData(false)]
    [InlineData(true)]
    public async Task New_leader_renews_behind_a_slow_entry_unless_tokens_change(bool revokes)
    {
        using var folder = new TemporaryFolder();
        var file = Path.Combine(folder.Path, "token");
        await File.WriteAllTextAsync(file, GuardedNode.Admin, Cancellation);
        var admins = AdminTokens.Open(file, TimeProvider.System, NullLogger.Instance);
        await using var cluster = new AdminCluster { Security = NodeSecurity.None with { Admins = admins } };
        var nodes = cluster.Nodes;
        foreach (var member in nodes.Members)
        {
            await cluster.StartAsync(member.Id);
            nodes.Rows(member.Id).LeaseListener = cluster.LeasesOf(member.Id);
            cluster.LeasesOf(member.Id).Start();
        }

        await nodes.CountAsync();
        var old = await nodes.LeaderAsync(Cancellation);
        var (first, next) = (
            nodes.Members.First(one => nodes[one.Id] == old),
            nodes.Members.First(one => nodes[one.Id] != old)
        );
        var created = await SendAsync(first, GuardedNode.Admin, "PUT", "/v1/tokens/app", """{"role":"write"}""");
        var token = created.Json.GetProperty("token").GetString()!;
        var granted = await SendAsync(first, token, "POST", "/v1/leases", """{"ttl":"1h"}""");
        var id = granted.Json.GetProperty("id").GetInt64();
        await Eventually.HoldsAsync("the deadline is saved", () => Saved(next).Deadline is not null);

        var resume = new TaskCompletionSource();
        nodes.Rows(next.Id).DroppingHistory = view =>
        {
            view.Dispose();
            ((IAsyncResult)resume.Task).AsyncWaitHandle.WaitOne();
        };
        try
        {
            var slow = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Compact(granted.Revision)));
            await old.ProposeAsync(slow, Durability.Quorum, Cancellation);
            var sequence = Saved(first).Sequence;
            await Eventually.HoldsAsync("a checkpoint follows", () => Saved(first).Sequence > sequence);
            await SendAsync(first, GuardedNode.Admin, "DELETE", revokes ? "/v1/tokens/app" : "/v1/kv/a");
            Assert.IsType<LeadershipResult.Done>(await old.HandOverAsync(next.Id, Cancellation));

            var renewed = await SendAsync(next, token, "PUT", $"/v1/leases/{id}");

            Assert.Equal(revokes ? 503 : 200, renewed.Status);
            if (!revokes)
            {
                await Eventually.HoldsAsync("the deadline is withdrawn", () => Saved(first).Deadline is null);
                var ofEtcd = await SendAsync(next, token, "POST", "/v3/lease/keepalive", $$"""{"ID":{{id}}}""");
                Assert.Contains("\"3600\"", ofEtcd.Text, StringComparison.Ordinal);

                // The full TTL counts from the end of the backlog, however long that took.
                var (leases, resumed) = (cluster.LeasesOf(next.Id), nodes.Time.GetTimestamp());
                resume.SetResult();
                Assert.True(await leases.LeadsAsync(Cancellation));
                Assert.True(leases.Peek(id) + nodes.Time.GetElapsedTime(resumed) >= TimeSpan.FromHours(1));
            }
        }
        finally
        {
            resume.TrySetResult();
        }

        (long? Deadline, long Sequence) Saved(Member at)
        {
            using var rows = nodes.Rows(at.Id).Read();
            return (LeaseCheckpoint.DeadlineOf(rows, id, epoch: 0), LeaseClock.Of(rows).Sequence);
        }
    }

    private static async Task<Answer> SendAsync(Member to, string token, string verb, string path, string? body = null)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { BaseAddress = to.Url };
        var bytes = body is null ? null : System.Text.Encoding.UTF8.GetBytes(body);
        return await TestNode.SendAsync(http, verb, path, bytes, [$"Authorization: Bearer {token}"]);
    }
}
