namespace RaftCluster.StateMachine.Storage;

/// <summary>Classifies the operating system's errors by their numbers.</summary>
public static class DiskErrors
{
    private const int OutOfSpace = 28;
    private const int SystemFileLimit = 23;
    private const int ProcessFileLimit = 24;
    private const int LinuxQuota = 122;
    private const int AppleQuota = 69;
    private const int WindowsHandleDiskFull = unchecked((int)0x80070027);
    private const int WindowsDiskFull = unchecked((int)0x80070070);

    /// <summary>Tells a full disk and the limit of open files from any other failure of a disk.</summary>
    /// <param name="error">An errno, or the <c>HResult</c> of an exception, which on Unix is the errno.</param>
    public static StorageFault FaultOf(int error) =>
        error switch
        {
            WindowsDiskFull or WindowsHandleDiskFull => StorageFault.DiskFull,
            _ when OperatingSystem.IsWindows() => StorageFault.Disk,
            OutOfSpace => StorageFault.DiskFull,
            _ when error == (OperatingSystem.IsLinux() ? LinuxQuota : AppleQuota) => StorageFault.DiskFull,
            SystemFileLimit or ProcessFileLimit => StorageFault.OpenFiles,
            _ => StorageFault.Disk,
        };
}
