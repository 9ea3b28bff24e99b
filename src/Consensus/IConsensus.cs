using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// Everything that consensus offers. A component that needs only one of the smaller interfaces should depend on that
/// one.
/// </summary>
public interface IConsensus : IProposer, IReadIndex, IMembership, ILeadership, IClusterStatus
{
    /// <summary>Whether this node rejects proposals, because it is the only voter and its rows are corrupt.</summary>
    bool IsReadOnly => false;

    /// <summary>Whether this node leads, and has not applied all entries of its predecessors yet.</summary>
    bool HasBacklog => false;

    /// <summary>Whether this node is read-only, and so may have rows and locks that should have expired.</summary>
    bool IsExpiryBlocked => false;

    /// <summary>On a read-only node, sets <see cref="IsExpiryBlocked"/> until it accepts proposals again.</summary>
    void ReportMissedExpiry() { }

    /// <summary>
    /// Hands the leadership over, if this node has it and another node can take it, and waits until that one leads.
    /// </summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    ValueTask ResignAsync(CancellationToken cancellation);

    /// <summary>
    /// Reports a failed read of the rows. Returns true if only that read has to fail, and false if the caller must call
    /// <see cref="Fail"/>.
    /// </summary>
    bool TryContain(StorageException failed) => false;

    /// <summary>
    /// Ends the process because the rows can no longer be read or written, after recording on disk what the next start
    /// must know.
    /// </summary>
    void Fail(StorageException failed) => FailStop.Now(StorageFaults.ExitCodeOf(failed.Fault), failed.Message);
}
