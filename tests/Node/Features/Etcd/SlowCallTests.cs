using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;
using RaftCluster.Tests.Node.Http;
using static RaftCluster.Tests.Node.Features.Etcd.Requests;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>Calls that take longer than etcd's usual timeout.</summary>
public sealed class SlowCallTests
{
    [Theory, InlineData(7, false), InlineData(600, true)]
    public async Task Put_that_waits_a_minute_succeeds_only_within_etcd_wait(int seconds, bool succeeds)
    {
        await using var node = await TestNode.LeaderAsync(options =>
            options with
            {
                EtcdWait = TimeSpan.FromSeconds(seconds),
            }
        );
        await node.PutAsync("first", "v");
        var throttle = node.Services.WriteThrottle;
        var release = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var deadline = Deadline.Start(TimeSpan.FromMinutes(10), TimeProvider.System);
        var other = new InternalRequest(node.Services);
        var holding = throttle.RunAsync(other, 16 << 20, () => release.Task, () => false, deadline);
        var put = new EtcdClient(node).FailAsync("KV/Put", Put("b", 300_000));
        await Eventually.HoldsAsync("it waits", () => throttle.Waiting == 1);

        TestClock.Current.Advance(TimeSpan.FromMinutes(1));
        await (succeeds ? (Task)node.GetAsync("/v1/kv/first") : put);
        release.SetResult(true);

        Assert.True(await holding);
        Assert.Equal(succeeds ? EtcdStatus.Ok : EtcdStatus.TooManyRequests, await put);
    }

    [Fact]
    public async Task Snapshot_whose_request_arrives_late_is_served()
    {
        await using var node = await TestNode.LeaderAsync();
        await node.PutAsync("first", "v");
        await using var stream = await new EtcdClient(node).OpenAsync("Maintenance/Snapshot");
        await stream.SendAsync(new SnapshotRequest());

        // A call that times out during its audit line never starts. This exceeds the flow control window, so it
        // returns only once the handler is discarding the rest of the input.
        await stream.SendAsync(new byte[8 << 20]);

        TestClock.Current.Advance(TimeSpan.FromSeconds(20));
        await node.GetAsync("/v1/kv/first");
        stream.EndSending();

        Assert.NotEmpty((await stream.ReadAsync<SnapshotResponse>()).Blob);
    }
}
