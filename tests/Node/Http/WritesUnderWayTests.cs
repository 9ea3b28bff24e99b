using RaftCluster.Node.Api;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Space;

namespace RaftCluster.Tests.Node.Http;

/// <summary>Writes that are not applied yet count against the disk together.</summary>
public sealed class WritesUnderWayTests
{
    [Fact]
    public async Task Short_writes_of_long_rows_share_the_room_until_they_are_applied()
    {
        var volume = new TestVolume(1 << 30, 1 << 30);
        await using var node = await TestNode.LeaderAsync(options => options with { DiskReserve = 1 << 20 }, volume);
        await node.PutAsync("long", new string('x', 1_000_000));
        var append = EntryCodec.EncodeTransaction(
            Transaction.Of(new Operation.Append("kv", "long"u8.ToArray(), "x"u8.ToArray(), null, 1 << 20)));
        var shares = new List<IDisposable>();

        Problem? refusal = null;
        while (refusal is null && shares.Count < 1000)
        {
            refusal = RoomForWrites.Refuse(node.Services, append, removesMany: false, out var share);
            shares.Add(share);
        }

        Assert.Equal(ProblemCode.DiskFull, refusal?.Code);
        Assert.InRange(shares.Count, 50, 200);
        Assert.Equal(201, (await node.PutAsync("short", "x")).Status);
        shares.ForEach(static share => share.Dispose());
        Assert.Null(RoomForWrites.Refuse(node.Services, append, removesMany: false, out _));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Batch_counts_the_row_that_its_own_items_make_long(bool isOneRow)
    {
        var volume = new TestVolume(1 << 30, 100 << 20);
        await using var node = await TestNode.LeaderAsync(options => options with { DiskReserve = 1 << 20 }, volume);
        var appends = Enumerable.Range(0, 500).Select(item => EntryCodec.EncodeTransaction(Transaction.Of(
            new Operation.Append("kv", BitConverter.GetBytes(isOneRow ? 0 : item), new byte[1000], null, 1 << 20))));

        // No share is given back, as the items of a batch are applied together.
        var refused = appends.Count(
            append => RoomForWrites.Refuse(node.Services, append, removesMany: false, out _) is not null);

        Assert.InRange(refused, isOneRow ? 300 : 0, isOneRow ? 450 : 0);
    }
}
