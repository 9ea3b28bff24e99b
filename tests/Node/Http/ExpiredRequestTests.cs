using System.Text.Json;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Core.Auditing;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Platform.Security;
using RaftCluster.Tests.Node.Features.Etcd;
using RaftCluster.Tests.Node.Platform.Budgets;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Http;

/// <summary>A request whose deadline passes before its handler starts is never applied.</summary>
public sealed class ExpiredRequestTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly SkippingTime _time = new();
    private readonly AuditLog _audit;

    public ExpiredRequestTests() => _audit = new(_folder.Sub("audit.jsonl"), 1 << 20, "n1", new SlowAuditTime(_time));

    public void Dispose()
    {
        _audit.Dispose();
        _folder.Dispose();
    }

    [Theory]
    [InlineData("5m", 503, 404, AuditLog.NotApplied)]
    [InlineData("20m", 201, 200, AuditLog.Applied)]
    public async Task Audited_request_starts_only_within_its_timeout(string wait, int status, int read, string outcome)
    {
        await using var node = await TestNode.LeaderAsync(audit: _audit, time: _time);

        var response = await node.SendAsync("PUT", $"/v1/tables/orders?wait={wait}", "{}");

        await Eventually.HoldsAsync("the outcome is logged", () => LoggedOutcome() == outcome);
        Assert.Equal((status, read), (response.Status, (await node.GetAsync("/v1/tables/orders")).Status));
    }

    [Fact]
    public async Task Audited_etcd_call_does_not_start_after_its_deadline()
    {
        await using var node = await TestNode.LeaderAsync(audit: _audit, time: _time);
        var revision = (await node.PutAsync("a", "1")).Revision;

        var status = await new EtcdClient(node, ("grpc-timeout", "5M")).FailAsync(
            "KV/Compact",
            new CompactionRequest { Revision = revision }
        );

        Assert.Contains("nothing was done", status.Text, StringComparison.Ordinal);
        await Eventually.HoldsAsync("the outcome is logged", () => LoggedOutcome() == AuditLog.NotApplied);
    }

    [Fact]
    public async Task Write_does_not_start_after_a_long_wait_for_its_token()
    {
        const string Secret = "an-administrators-token-of-the-file";
        const string Admin = $"Authorization: Bearer {Secret}";
        await File.WriteAllTextAsync(_folder.Sub("token"), Secret, TestContext.Current.CancellationToken);
        var admins = AdminTokens.Open(_folder.Sub("token"), TimeProvider.System, NullLogger.Instance);
        var pair = await TestNode.PairAsync(options => options with { Security = new(null, admins) }, _time);
        await using var leader = pair.Leader;
        await using var follower = pair.Follower;
        follower.Consensus.IsCutOff = true;
        var created = await leader.SendAsync("PUT", "/v1/tokens/app", """{"role":"write"}""", Admin);
        follower.Consensus.BeforeReadIndex = () =>
        {
            _time.Skip(seconds: 600);
            follower.Consensus.Reconnect();
        };

        var response = await follower.PutAsync("a", "1", $"Authorization: Bearer {created.Json.GetProperty("token")}");

        Assert.Contains("timed out while its token was being verified", response.Text, StringComparison.Ordinal);
        Assert.Equal((503, 404), (response.Status, (await leader.GetAsync("/v1/kv/a", Admin)).Status));
    }

    [Theory]
    [InlineData("5m", 503, 404)]
    [InlineData("20m", 201, 200)]
    public async Task Wait_for_the_memory_of_a_body_counts_towards_the_timeout(string wait, int status, int read)
    {
        await using var node = await TestNode.LeaderAsync(time: _time);
        var bodies = node.Services.Budgets.Bodies;
        var others = bodies.Leave(0);
        var sent = node.PutAsync("a", new string('v', 200_000), $"Raft-Wait: {wait}");
        await Eventually.HoldsAsync("the body waits for memory", () => bodies.HasWaiters);

        _time.Skip(seconds: 600);
        others.Dispose();

        Assert.Equal((status, read), ((await sent).Status, (await node.GetAsync("/v1/kv/a")).Status));
    }

    private string? LoggedOutcome() =>
        LiveFile.Text(_audit.Path).Split('\n') is [_, var line, ""]
            ? JsonElement.Parse(line).GetProperty("outcome").GetString()
            : null;

    /// <summary>Its timers never fire, so that only a request makes the follower catch up.</summary>
    private sealed class SkippingTime : TimeProvider
    {
        private long _skipped;

        public void Skip(int seconds) => Interlocked.Add(ref _skipped, seconds * TimestampFrequency);

        public override long GetTimestamp() => base.GetTimestamp() + Volatile.Read(ref _skipped);

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(static _ => { }, state, dueTime, period);
    }

    /// <summary>The audit log reads the date once for each line, which costs the node ten minutes.</summary>
    private sealed class SlowAuditTime(SkippingTime node) : TimeProvider
    {
        public override DateTimeOffset GetUtcNow()
        {
            node.Skip(seconds: 600);
            return base.GetUtcNow();
        }
    }
}
