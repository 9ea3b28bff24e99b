using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>Classifies the errors of a store. The name of its directory never affects the result.</summary>
internal static class StorageFailure
{
    // RocksDB's C API returns only text. These are the beginnings of its subcodes, its operations and the system's
    // messages. The first row that matches decides.
    private static readonly (string Start, StorageFault Fault)[] _causes =
    [
        ("Too many open files", StorageFault.OpenFiles),
        ("lock hold by", StorageFault.Locked),
        ("While lock file", StorageFault.Locked),
        ("Failed to create lock file", StorageFault.Locked),
        ("No space left", StorageFault.DiskFull),
        ("Disk quota exceeded", StorageFault.DiskFull),
        ("Disc quota exceeded", StorageFault.DiskFull),
        ("Quota exceeded", StorageFault.DiskFull),
    ];

    public static StorageException From(string folder, RocksException failure) =>
        new(folder, FaultOf(folder, failure.Message), failure.Message.ReplaceLineEndings(" "), failure);

    /// <summary>
    /// Classifies an error on opening. A missing file counts as corruption, because the store's other files refer to
    /// it.
    /// </summary>
    public static StorageException FromOpening(string folder, RocksException failure)
    {
        var classified = From(folder, failure);
        return classified.Fault == StorageFault.Disk && HasPart(folder, failure.Message, "No such file")
            ? new StorageException(folder, StorageFault.Corrupt, failure.Message.ReplaceLineEndings(" "), failure)
            : classified;
    }

    /// <summary>Classifies an error of a file in the store's folder that RocksDB does not manage.</summary>
    public static StorageException FromFile(string folder, Exception failure) =>
        new(folder, DiskErrors.FaultOf(failure.HResult), failure.Message, failure);

    /// <summary>Whether RocksDB or the file system has rejected an option, such as direct reads.</summary>
    public static bool IsUnsupported(string folder, RocksException failure) =>
        HasPart(folder, failure.Message, "Invalid argument")
        || WithoutPath(folder, failure.Message).Contains("not supported", StringComparison.OrdinalIgnoreCase);

    /// <summary>Whether an iterator has only stopped at the limit on skipped keys that its cursor has set.</summary>
    public static bool IsTombstoneLimit(string folder, RocksException failure) =>
        HasPart(folder, failure.Message, "Too many internal keys skipped");

    internal static StorageFault FaultOf(string folder, string message)
    {
        foreach (var (start, fault) in _causes)
        {
            if (HasPart(folder, message, start))
            {
                return fault;
            }
        }

        return message.StartsWith("Corruption", StringComparison.Ordinal) ? StorageFault.Corrupt : StorageFault.Disk;
    }

    // A message has the form "STATUS: SUBCODE: OPERATION: PATH: SYSTEM'S MESSAGE", and may quote another such message.
    private static bool HasPart(string folder, string message, string start) =>
        WithoutPath(folder, message).Contains($": {start}", StringComparison.Ordinal)
        || message.StartsWith(start, StringComparison.Ordinal);

    // A RocksException has the path that the operator knows, even if the store uses a pinned one.
    private static string WithoutPath(string folder, string message) =>
        message.Replace(PinnedDirectory.Describe(folder), "", StringComparison.Ordinal);
}
