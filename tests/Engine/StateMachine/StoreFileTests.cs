using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Tests.StateMachine;

public sealed partial class StoreFileTests
{
    [Fact]
    public void Sync_that_fails_is_a_fault_of_the_disk()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs a file that rejects fsync");
        using var file = new StoreFile("/proc/self", "comm", FileMode.Open);

        var failure = Assert.Throws<StorageException>(file.Sync);

        Assert.Contains("can't be flushed to disk", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Append_that_is_not_permitted_is_a_fault_of_the_disk()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "needs a file that can be sealed");
        const int AllowSealing = 2;
        const int AddSeals = 1033;
        const int SealGrowth = 4;
        var descriptor = CreateMemoryFile("sealed", AllowSealing);
        using var handle = new SafeFileHandle(descriptor, ownsHandle: true);
        using var file = new StoreFile("/proc/self/fd", $"{descriptor}", FileMode.Open);
        Assert.Equal(0, Control(descriptor, AddSeals, SealGrowth));

        var failure = Assert.Throws<StorageException>(() => file.Append([1]));

        Assert.IsType<UnauthorizedAccessException>(failure.InnerException);
        Assert.Equal((StorageFault.Disk, 0), (failure.Fault, file.Length));
    }

    [LibraryImport("libc", EntryPoint = "memfd_create", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int CreateMemoryFile(string name, int flags);

    [LibraryImport("libc", EntryPoint = "fcntl")]
    private static partial int Control(int descriptor, int command, int argument);
}
