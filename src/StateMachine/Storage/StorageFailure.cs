using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Classifies RocksDB's errors by their messages.</summary>
internal static class StorageFailure
{
    public static StorageException From(string folder, RocksException failure) =>
        new(folder, FaultOf(failure.Message), failure.Message.ReplaceLineEndings(" "), failure);

    /// <summary>
    /// Classifies an error on opening. A missing file counts as corruption, because the store's other files refer to
    /// it.
    /// </summary>
    public static StorageException FromOpening(string folder, RocksException failure)
    {
        var classified = From(folder, failure);
        return
            classified.Fault == StorageFault.Disk && failure.Message.Contains("No such file", StringComparison.Ordinal)
            ? new StorageException(folder, StorageFault.Corrupt, failure.Message.ReplaceLineEndings(" "), failure)
            : classified;
    }

    /// <summary>Classifies an error of a file in the store's folder that RocksDB does not manage.</summary>
    public static StorageException FromFile(string folder, Exception failure) =>
        new(
            folder,
            IsFullOnWindows(failure) ? StorageFault.DiskFull : FaultOf(failure.Message),
            failure.Message,
            failure
        );

    // ERROR_HANDLE_DISK_FULL and ERROR_DISK_FULL.
    private static bool IsFullOnWindows(Exception failure) => (uint)failure.HResult is 0x80070027 or 0x80070070;

    private static StorageFault FaultOf(string message)
    {
        if (message.Contains("Too many open files", StringComparison.OrdinalIgnoreCase))
        {
            return StorageFault.OpenFiles;
        }

        if (
            message.Contains("lock hold by", StringComparison.OrdinalIgnoreCase)
            || message.Contains("While lock file", StringComparison.OrdinalIgnoreCase)
            || message.StartsWith("IO error: Failed to create lock file", StringComparison.Ordinal)
        )
        {
            return StorageFault.Locked;
        }

        if (
            message.Contains("No space left", StringComparison.OrdinalIgnoreCase)
            || message.Contains("NoSpace", StringComparison.OrdinalIgnoreCase)
            || message.Contains("quota exceeded", StringComparison.OrdinalIgnoreCase)
        )
        {
            return StorageFault.DiskFull;
        }

        return message.StartsWith("Corruption", StringComparison.Ordinal) ? StorageFault.Corrupt : StorageFault.Disk;
    }
}
