using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine;

/// <summary>Why an operation failed, which fails its whole transaction.</summary>
internal abstract record OperationFailure
{
    /// <summary>Something that it needs is missing, or its result exceeds a limit.</summary>
    public sealed record Impossible(FailureKind Kind, string Detail) : OperationFailure;

    /// <summary>A step of its patch does not match the row.</summary>
    /// <param name="Mismatch">Null for a malformed patch, which the API never proposes.</param>
    public sealed record Mismatched(PathMismatch? Mismatch) : OperationFailure;

    /// <summary>It writes a guarded key without the lock's fence.</summary>
    public sealed record Guarded(string Lock) : OperationFailure;
}
