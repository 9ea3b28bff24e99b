using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// Everything that consensus offers. A component that needs only one of the smaller interfaces should depend on that
/// one.
/// </summary>
public interface IConsensus : IProposer, IReadIndex, IMembership, ILeadership, IClusterStatus
{
    /// <summary>
    /// Whether this node is the only voter, and runs on corrupt rows. It exits if it can't apply an entry, so work that
    /// can wait should propose none.
    /// </summary>
    bool HasCorruptRows => false;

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
