namespace RaftCluster.StateMachine;

/// <summary>
/// A view that is retained for future readers. It delays the storage's cleanup until it is disposed, which must happen
/// exactly once.
/// </summary>
public interface IRetainedView : IDisposable
{
    long OldestRevision { get; }

    long Revision { get; }

    /// <summary>Creates a reader, which stays valid after this view is disposed.</summary>
    IRowReader Read();
}
