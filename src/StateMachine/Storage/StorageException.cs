namespace RaftCluster.StateMachine.Storage;

/// <summary>The kinds of storage failures.</summary>
public enum StorageFault
{
    /// <summary>The disk or the file system failed.</summary>
    Disk,

    /// <summary>There is no space left.</summary>
    DiskFull,

    /// <summary>What is on disk is damaged.</summary>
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
    /// <summary>Describes a failure.</summary>
    /// <param name="fault">What kind it is.</param>
    /// <param name="reason">What happened, in one line.</param>
    /// <param name="cause">The failure underneath, if there is one.</param>
    public StorageException(string folder, StorageFault fault, string reason, Exception? cause = null)
        : base($"store in {folder}: {reason}", cause)
    {
        Folder = folder;
        Fault = fault;
        Reason = reason;
    }

    /// <summary>The store's folder.</summary>
    public string Folder { get; }

    /// <summary>What kind of failure it is.</summary>
    public StorageFault Fault { get; }

    /// <summary>What happened, in one line: the message without the folder.</summary>
    public string Reason { get; }
}
