using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Leases;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.Node.Core.Leases;

/// <content>The leases that the drop of a table leaves over.</content>
public sealed partial class LeaseKeeperTests
{
    [Fact]
    public async Task Leases_of_a_dropped_table_end_in_batches_before_their_time()
    {
        await using var leader = await Leader.StartAsync();
        leader.Consensus.Apply([PutWithTtl("other", 0)]);

        var dropped = FillAndDrop(leader, rows: (2 * LeaseService.MaxLeasesPerEntry) + 1);

        await Eventually.HoldsAsync("the leases have ended", () => leader.Leases().Count == 1);
        await leader.AdvanceUntilAsync(() => IsSwept(leader));
        Assert.Equal([1], leader.Leases());
        Assert.Equal(dropped + 3, leader.Store.Applied.Revision);
    }

    [Fact]
    public async Task Left_over_lease_is_absent_at_once_and_ended_by_the_next_leader()
    {
        await using var leader = await Leader.StartAsync();
        var proposed = leader.Answer(new Proposal.Overloaded());
        var last = FillAndDrop(leader, rows: LeaseService.MaxLeasesPerEntry * 2) - 1;
        await proposed.WaitAsync(Cancellation);

        foreach (var id in new[] { last, 999 })
        {
            Assert.IsType<LeaseResponse.Absent>(await leader.Keeper.KeepAliveAsync(id, Cancellation));
            Assert.IsType<LeaseResponse.Absent>(await leader.Keeper.GetAsync(id, Cancellation));
        }

        await leader.Keeper.DisposeAsync();
        leader.Consensus.Answer = null;
        await using var next = new LeaseService(leader.Consensus, leader.Store, leader.Time);
        leader.Store.LeaseListener = next;
        next.Start();
        await Eventually.HoldsAsync("the leases have ended", () => leader.Leases().Count == 0);
    }

    [Fact]
    public async Task Leases_of_several_drops_end_beside_many_others()
    {
        await using var leader = await Leader.StartAsync();
        leader.Consensus.Apply([.. Enumerable.Range(0, 100).Select(static row => PutWithTtl("other", row))]);

        _ = FillAndDrop(leader, rows: 3);
        _ = FillAndDrop(leader, rows: 2);

        await Eventually.HoldsAsync("the leases have ended", () => IsSwept(leader));
        Assert.Equal(100, leader.Leases().Count);
    }

    [Fact]
    public async Task Search_after_a_drop_reads_no_unrelated_lease()
    {
        await using var leader = await Leader.StartAsync();
        _ = leader.Answer(new Proposal.Overloaded());
        leader.Consensus.Apply([.. Enumerable.Range(0, 1000).Select(static row => PutWithTtl("other", row))]);
        var drop = FillAndDrop(leader, rows: 3);
        var search = new LeftOverSearch(leader.Store, Cancellation);
        var before = ScannedKeys.All;

        search.AddDrop(drop);
        search.RemoveEnded();

        Assert.InRange(ScannedKeys.All - before, 0, 100);
        Assert.Equal(3, search.Leases.Count);
    }

    private static bool IsSwept(Leader leader)
    {
        using var view = leader.Store.Read();
        return LeftOverLeases.DropOf(view) == 0;
    }

    /// <returns>The revision of the drop.</returns>
    private static long FillAndDrop(Leader leader, int rows)
    {
        leader.Consensus.Apply([.. Enumerable.Range(0, rows).Select(static row => PutWithTtl("t", row))]);
        var revision = leader.Store.Applied.Revision + 1;
        var first = Transaction.Of(new Operation.Delete(SystemTables.Tables, "t"u8.ToArray()));
        leader.Consensus.Apply([EntryCodec.EncodeTransaction(new Clearing(first, "t", KeyRange.All, default))]);
        return revision;
    }

    private static ReadOnlyMemory<byte> PutWithTtl(string table, int key) =>
        EntryCodec.EncodeTransaction(
            Transaction.Of(new Operation.Put(table, BitConverter.GetBytes(key), new byte[1], null, new(0, 3_600_000)))
        );
}
