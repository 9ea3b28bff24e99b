using System.Runtime.InteropServices;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Log.Disk;

/// <summary>The disk reported an error. Its content is now unknown, so the operation is never retried.</summary>
internal sealed class DiskException : IOException
{
    public DiskException(string operation, string path, long? offset, int error, string text)
        : base(
            PinnedDirectory.Describe(
                offset is { } at
                    ? $"{operation} of {path} at offset {at} failed: {text}"
                    : $"{operation} of {path} failed: {text}"
            )
        )
    {
        IsFull = DiskErrors.FaultOf(error) == StorageFault.DiskFull;
        IsOutOfFileHandles = DiskErrors.FaultOf(error) == StorageFault.OpenFiles;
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
