using System.Text.Json;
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
    [InlineData(1_000_000, 500L << 20, true)]
    [InlineData(10, 500L << 20, false)]
    [InlineData(1_000_000, 500L << 30, false)]
    public void Batch_waits_before_it_rewrites_much_of_what_it_wrote(int length, long spare, bool waits)
    {
        var put = $$"""{"op":"put","key":"k","value":"{{new string('x', length)}}"}""";
        var appends = Enumerable.Repeat("""{"op":"append","key":"k","value":"x"}""", 100);
        using var json = JsonDocument.Parse($$"""{"items":[{{put}},{{string.Join(',', appends)}}]}""");
        Assert.Null(BatchWrite.Read(json.RootElement, 1 << 20, out var items));

        Assert.Equal(waits ? 1 : 0, items.Count(new BatchGrowth(spare).MustWaitBefore));
    }
}
