namespace RaftCluster.StateMachine;

public enum CommandKind : byte
{
    Put = 1,

    Delete = 2,

    DeleteRange = 3,

    Transaction = 4,

    /// <summary>A wrapper that adds an idempotency key or fences to another kind.</summary>
    Enveloped = 5,

    /// <summary>
    /// A wrapper that names the later entry format which the wrapped transaction, enveloped or not, requires.
    /// </summary>
    Later = 6,

    Clear = 7,
}
