using RaftCluster.Node.Consensus;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>A read that may fall back does not wait for a replica that is known to be down.</summary>
public sealed class SilentReplicaTests
{
    [Fact]
    public async Task Read_of_all_voters_skips_a_silent_one_until_it_returns()
    {
        await using var copies = TestCopies.Start(3);
        await CheckAsync(copies[1], copies[3]);
    }

    [Fact]
    public async Task Read_of_a_placed_table_skips_a_silent_owner_until_it_returns()
    {
        await using var cluster = await TestPlacement.StartAsync(nodes: 3, members: 3);
        await CheckAsync(cluster[1], cluster[3]);
    }

    [Fact]
    public async Task Silent_replica_is_still_skipped_after_a_pause_without_reads()
    {
        await using var copies = TestCopies.Start(3);
        await CheckAsync(copies[1], copies[3], pause: TimeSpan.FromMinutes(1));
    }

    private static async Task CheckAsync(TestHolder reader, TestHolder silent, TimeSpan pause = default)
    {
        var all = new RowOptions(W: RowOptions.All, R: RowOptions.All);
        var brief = all with { SkipsDown = true };
        await reader.PutAsync("k", "1", all);
        silent.IsAway = true;
        Assert.IsType<RowOutcome.TooFewReplicas>(await reader.GetAsync("k", all));
        reader.Time.Passed = pause;
        var queue = reader.Node.Services.Peers.QueueTo(silent.Node.Services.Options.Node, PeerChannel.CopyReads);
        await Eventually.HoldsAsync("the replica counts as down", () => Task.FromResult(queue.IsDown));

        // The failure stays recent however slow the machine is. A read that waited for the replica would never end.
        reader.Time.Passed = -TimeSpan.FromHours(1);
        var returned = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        silent.Arriving = (_, _) => returned.Task;
        silent.IsAway = false;
        var row = await reader.GetAsync("k", brief);
        var cancellation = TestContext.Current.CancellationToken;
        var list = await reader.Node.Pages.ReadAsync(
            reader.Table,
            KeyRange.All,
            descending: false,
            brief,
            cancellation
        );
        reader.Time.Passed = pause;
        returned.SetResult();

        Assert.IsType<RowOutcome.TooFewReplicas>(row);
        Assert.IsType<RowOutcome.TooFewReplicas>(list.Refusal);
        await Eventually.HoldsAsync("a full quorum", async () => await reader.GetAsync("k", brief) is RowOutcome.Found);
    }
}
