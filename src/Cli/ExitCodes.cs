namespace RaftCluster.Cli;

/// <summary>The exit codes of <c>raftctl</c>.</summary>
public static class ExitCodes
{
    /// <summary>Done.</summary>
    public const int Ok = 0;

    /// <summary>There is no such row, table, lease or lock.</summary>
    public const int NotFound = 1;

    /// <summary>The command line is wrong.</summary>
    public const int Usage = 2;

    /// <summary>
    /// The precondition or the fence does not hold, and nothing changed. For a transaction: its conditions failed, and
    /// <c>else</c> ran. For <c>node can-stop</c>: the node must not be stopped.
    /// </summary>
    public const int PreconditionFailed = 3;

    /// <summary>
    /// No node could be reached, there is no leader, or a rate limit outlasted the timeout: nothing changed.
    /// </summary>
    public const int Unavailable = 4;

    /// <summary>Whether the write was applied is unknown, or a command has stopped between its steps.</summary>
    public const int OutcomeUnknown = 5;

    /// <summary>The cluster rejected the request: nothing changed unless the message says so.</summary>
    public const int Rejected = 6;

    /// <summary>A local problem: a file, a folder, a port, or a node that does not start.</summary>
    public const int Local = 7;

    /// <summary>Nodes at the same revision hold different data.</summary>
    public const int ReplicasDiffer = 8;

    /// <summary>The write is applied, but not on every voter's disk yet, as <c>--durability all</c> asks.</summary>
    /// <remarks>Also used for a write that has not yet replicated back from its home site.</remarks>
    public const int NotOnEveryDisk = 9;

    /// <summary>A bug in raftctl itself.</summary>
    public const int Internal = 70;

    /// <summary>Another owner holds the lock, and the wait has timed out.</summary>
    public const int NotAcquired = 75;

    /// <summary>The lock, or the lead, was lost while the command ran: it was stopped.</summary>
    public const int LockLost = 76;

    /// <summary>The command to run under the lock can't be started.</summary>
    public const int CommandNotStarted = 127;

    /// <summary>Interrupted: a write under way may or may not have been applied.</summary>
    public const int Interrupted = 130;

    /// <summary>All codes with a line each, for <c>raftctl exit-codes</c>.</summary>
    public static IReadOnlyList<(int Code, string Meaning)> All { get; } =
    [
        (Ok, "done"),
        (NotFound, "there is no such row, table, lease or lock, or the lock is not held"),
        (Usage, "the command line is invalid"),
        (
            PreconditionFailed,
            "the precondition failed or the lock's fence is stale; nothing changed (txn: the 'else' branch ran)"
        ),
        (
            Unavailable,
            "no node could be reached, there is no leader, or a rate limit outlasted the timeout; nothing changed"
        ),
        (
            OutcomeUnknown,
            "the outcome of the write is unknown, or the command stopped halfway; the message says how to retry"
        ),
        (Rejected, "the cluster rejected the request"),
        (Local, "a local error occurred with a file, a directory or a port, or a node did not start"),
        (
            ReplicasDiffer,
            "data differs between nodes at the same revision, or between replicas, sites "
                + "or indexes; or a comparison of sites was incomplete"
        ),
        (NotOnEveryDisk, "the write is applied, but not on every voter's disk yet (--durability all)"),
        (Internal, "raftctl had an internal error"),
        (NotAcquired, "another owner holds the lock, and the wait timed out"),
        (LockLost, "the lock or the leadership was lost while the command ran, and the command was stopped"),
        (CommandNotStarted, "the command to run under the lock can't be started"),
        (Interrupted, "raftctl was interrupted; a write in progress may or may not have been applied"),
    ];
}
