using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.StateMachine;

public sealed class StoreFileTests
{
    [Fact]
    public void Sync_that_fails_is_a_fault_of_the_disk()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs a file that rejects fsync");
        using var file = new StoreFile("/proc/self", "comm", FileMode.Open);

        var failure = Assert.Throws<StorageException>(file.Sync);

        Assert.Contains("can't be flushed to disk", failure.Message, StringComparison.Ordinal);
    }
}
