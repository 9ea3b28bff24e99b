using System.Runtime.InteropServices;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Log.Disk;

/// <summary>The disk reported an error. Its content is now unknown, so the operation is never retried.</summary>
internal sealed class DiskException : IOException
{
    private const int OutOfSpace = 28;
    private const int SystemFileLimit = 23;
    private const int ProcessFileLimit = 24;
    private const int LinuxQuota = 122;
    private const int AppleQuota = 69;
    private const int WindowsHandleDiskFull = unchecked((int)0x80070027);
    private const int WindowsDiskFull = unchecked((int)0x80070070);

    public DiskException(string operation, string path, long? offset, int error, string text)
        : base(
            PinnedDirectory.Describe(
                offset is { } at
                    ? $"{operation} of {path} at offset {at} failed: {text}"
                    : $"{operation} of {path} failed: {text}"
            )
        )
    {
        IsFull = OperatingSystem.IsWindows()
            ? error is WindowsDiskFull or WindowsHandleDiskFull
            : error == OutOfSpace || error == (OperatingSystem.IsLinux() ? LinuxQuota : AppleQuota);
        IsOutOfFileHandles = !OperatingSystem.IsWindows() && error is (SystemFileLimit or ProcessFileLimit);
    }

    public bool IsFull { get; }

    /// <summary>Whether the limit of open files was reached. The disk itself is healthy.</summary>
    public bool IsOutOfFileHandles { get; }

    public static DiskException FromErrno(string operation, string path, long? offset, int error) =>
        new(operation, path, offset, error, Marshal.GetPInvokeErrorMessage(error));

    /// <summary>Creates the exception from one that .NET threw, whose HResult is the error number on Unix.</summary>
    public static DiskException From(string operation, string path, long? offset, Exception thrown) =>
        new(operation, path, offset, thrown.HResult, thrown.Message);
}
