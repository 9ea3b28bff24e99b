namespace RaftCluster.StateMachine;

/// <summary>The result of one operation of a transaction. Each kind is declared in the file of its operation.</summary>
public abstract partial record OperationResult
{
    private OperationResult() { }

    /// <summary>Encodes the result for a stored outcome, starting with its <see cref="ResultKind"/>.</summary>
    internal abstract void Write(ByteWriter writer);
}
