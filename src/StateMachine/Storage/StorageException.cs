namespace RaftCluster.StateMachine.Storage;

public enum StorageFault
{
    Disk,

    DiskFull,

    Corrupt,

    /// <summary>Another process, or another store of this one, has the folder open.</summary>
    Locked,

    /// <summary>A newer version of this code wrote the folder.</summary>
    NewerFormat,

    /// <summary>The process, or the system, may open no more files.</summary>
    OpenFiles,
}

/// <summary>
/// A fatal failure of a store. Nothing is retried: it is unknown what reached the disk, so the process must stop and
/// restart from what is there.
/// </summary>
public sealed class StorageException : Exception
{
    public StorageException(string folder, StorageFault fault, string reason, Exception? cause = null)
        : base(PinnedDirectory.Describe($"store in {folder}: {reason}"), cause)
    {
        Folder = folder;
        Fault = fault;
        Reason = PinnedDirectory.Describe(reason);
    }

    public string Folder { get; }

    public StorageFault Fault { get; }

    /// <summary>What happened, in one line: the message without the folder.</summary>
    public string Reason { get; }
}
