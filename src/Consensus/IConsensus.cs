using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus;

/// <summary>All that agreement offers. A part that needs only one of the smaller interfaces takes that one.</summary>
public interface IConsensus : IProposer, IReadIndex, IMembership, ILeadership, IClusterStatus
{
    /// <summary>
    /// Hands the leadership over, if this node has it and another node can take it, and waits until that one leads.
    /// </summary>
    /// <exception cref="OperationCanceledException">The call was cancelled first.</exception>
    ValueTask ResignAsync(CancellationToken cancellation);

    /// <summary>The rows can't be read or written any more: ends the process, with what the next start must know on the disk.</summary>
    /// <param name="failed">What happened.</param>
    void Fail(StorageException failed) => FailStop.Now(StorageFaults.ExitCodeOf(failed.Fault), failed.Message);
}
