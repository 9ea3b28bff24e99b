using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.Tests.StateMachine;

/// <summary>When a node with little memory collects garbage.</summary>
public sealed class MemoryReturnTests
{
    [Theory]
    [InlineData(40, 136)]
    [InlineData(140, 192)]
    [InlineData(220, 252)]
    public void Fuller_heap_gets_less_room_for_garbage(long left, long most) =>
        Assert.Equal(most, MemoryReturn.MaxHeap(left, limit: 384));

    [Theory]
    [InlineData(100, 304)]
    [InlineData(320, 352)]
    public void Memory_that_a_collection_left_starts_no_other_at_once(long left, long most) =>
        Assert.Equal(most, MemoryReturn.MaxResident(left, limit: 384));

    [Theory]
    [InlineData(100, 400)]
    [InlineData(390, 422)]
    public void Long_pause_waits_until_memory_is_nearly_gone(long left, long critical) =>
        Assert.Equal(critical, MemoryReturn.CriticalResident(left, limit: 384));

    [Fact]
    public void Resident_memory_counts_bytes()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "only Linux tells");
        var held = new byte[32 << 20];
        Array.Fill(held, (byte)1);

        Assert.InRange(NativeHeap.ReadResident(), held.Length, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
        GC.KeepAlive(held);
    }
}
