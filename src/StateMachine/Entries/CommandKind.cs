namespace RaftCluster.StateMachine;

/// <summary>The kinds of transactions, with the numbers that identify them in a log entry.</summary>
public enum CommandKind : byte
{
    /// <summary><see cref="Command.Put"/>.</summary>
    Put = 1,

    /// <summary><see cref="Command.Delete"/>.</summary>
    Delete = 2,

    /// <summary><see cref="Command.DeleteRange"/>.</summary>
    DeleteRange = 3,

    /// <summary><see cref="StateMachine.Transaction"/>.</summary>
    Transaction = 4,

    /// <summary>A wrapper that adds an idempotency key or fences to another kind.</summary>
    Framed = 5,

    /// <summary>
    /// A wrapper that names the later entry format which the wrapped transaction, framed or not, requires.
    /// </summary>
    Later = 6,

    /// <summary><see cref="StateMachine.Clearing"/>.</summary>
    Clear = 7,
}
