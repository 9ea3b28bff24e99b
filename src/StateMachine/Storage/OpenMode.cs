namespace RaftCluster.StateMachine.Storage;

internal enum OpenMode
{
    OpenOrCreate,

    Existing,

    /// <summary>Opens the store for reading. No lock is taken, and no file is created, changed or removed.</summary>
    ReadOnly,
}
