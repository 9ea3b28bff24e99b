namespace RaftCluster.StateMachine;

/// <summary>What one operation of a transaction did, or found. Each kind stands in the file of its operation.</summary>
public abstract partial record OperationResult
{
    private OperationResult()
    {
    }

    /// <summary>Encodes it for a kept outcome, with its <see cref="ResultKind"/> in front.</summary>
    internal abstract void Write(ByteWriter writer);
}
