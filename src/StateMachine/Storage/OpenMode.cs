namespace RaftCluster.StateMachine.Storage;

/// <summary>How a folder is opened.</summary>
internal enum OpenMode
{
    /// <summary>Opens the store, or creates one if there is none.</summary>
    OpenOrCreate,

    /// <summary>Opens the store, and fails if there is none.</summary>
    Existing,

    /// <summary>Opens the store for reading. No lock is taken, and no file is created, changed or removed.</summary>
    ReadOnly,
}
