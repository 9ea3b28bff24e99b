using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Writes;
using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Core.Leases;

/// <content>Rows that expire become history, which a low disk may have no room for.</content>
public sealed partial class LeaseKeeperTests
{
    private const int LongRow = 100_000;

    [Fact]
    public async Task Long_rows_wait_for_room_while_short_leases_end()
    {
        await using var leader = await Leader.StartAsync();
        var (large, small) = (await leader.GrantAsync(), await leader.GrantAsync());
        PutOn(leader, large, "large", LongRow);
        PutOn(leader, small, "small", 100);
        LeaveOnDisk(leader, 0);

        leader.Time.Advance(Term);
        await leader.EndedAsync(small);

        Assert.Equal(["large"], leader.Store.Keys(KeyRange.All));
        Assert.IsType<LeaseResponse.Ending>(await leader.Keeper.KeepAliveAsync(large, Cancellation));

        LeaveOnDisk(leader, 10 * LongRow);
        for (var ended = leader.EndedAsync(large); !ended.IsCompleted; await Task.Yield())
        {
            leader.Time.Advance(LeaseService.Pause);
        }

        Assert.Empty(leader.Store.Keys(KeyRange.All));
    }

    [Fact]
    public async Task Lease_with_more_rows_than_the_disk_takes_runs_out_in_steps()
    {
        await using var leader = await Leader.StartAsync();
        var id = await leader.GrantAsync();
        for (var key = 0; key < 20; key++)
        {
            PutOn(leader, id, $"{key}", LongRow);
        }

        var before = leader.Store.Applied.Revision;
        LeaveOnDisk(leader, 21 * LongRow);

        leader.Time.Advance(Term);
        await leader.EndedAsync(id);

        Assert.Empty(leader.Store.Keys(KeyRange.All));
        Assert.Equal(before + 4, leader.Store.Applied.Revision);
    }

    private static void PutOn(Leader leader, long lease, string key, int length) =>
        leader.Consensus.Apply(
            EntryCodec.EncodeTransaction(
                Transaction.Of(
                    new Operation.Put("kv", Entries.Bytes(key), new byte[length], null, new LeaseChoice(lease, 0))
                )
            )
        );

    /// <summary>Leaves a low disk so many bytes beside the half of the reserve that expiry spares.</summary>
    private static void LeaveOnDisk(Leader leader, long bytes) =>
        leader.Consensus.Room = new DiskAdmission(
            "n1",
            leader.Store,
            _ => new DiskSpace(1L << 40, leader.Store.UnflushedBytes + (1L << 29) + bytes, 1L << 30, 0, IsLow: true),
            static () => null
        );
}
