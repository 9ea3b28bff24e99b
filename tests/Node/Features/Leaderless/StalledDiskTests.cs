using System.Text;
using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Writes that come faster than a disk takes them stay within the memory.</summary>
public sealed class StalledDiskTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Write_that_gave_up_behind_a_stalled_disk_leaves_no_record()
    {
        await using var copies = TestCopies.Start(3);
        var (node, value) = (copies[1], $"\"{new string('v', 1 << 20)}\"");
        Assert.IsType<RowOutcome.Written>(await node.PutAsync("first", "1", new RowOptions(W: RowOptions.All)));
        var copy = node.Node.Local.Open();
        var stalled = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var resumed = new ManualResetEventSlim();
        _ = copy.StoreMetadataAsync(() =>
        {
            stalled.SetResult();
            resumed.Wait(Cancellation);
            return copy.StoredGossip ?? [];
        });
        RowOutcome late;
        try
        {
            await stalled.Task.WaitAsync(Cancellation);
            for (var row = 0; !copy.IsBacklogged; row++)
            {
                Assert.IsType<RowOutcome.Written>(await node.PutAsync($"{row}", value));
            }

            late = await node.Node.Rows.WriteAsync(
                node.Table,
                "late"u8.ToArray(),
                new RequestedWrite { Value = Encoding.UTF8.GetBytes(value) },
                new RowOptions(W: 1),
                new CancellationToken(canceled: true)
            );
        }
        finally
        {
            resumed.Set();
        }

        await copy.DrainAsync();
        Assert.IsType<RowOutcome.Unconfirmed>(late);
        Assert.Null(await node.ValueAsync("late", new RowOptions(R: RowOptions.All)));
        Assert.Equal(value, await node.ValueAsync("0", new RowOptions(R: 1)));
    }
}
