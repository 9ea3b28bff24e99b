namespace RaftCluster.Client;

/// <summary>
/// The exception thrown when a request is rejected or fails. For a write, <see cref="Outcome"/> says whether it was
/// applied.
/// </summary>
public class RaftClusterException : Exception
{
    /// <summary>Creates an exception from a node's error response.</summary>
    /// <param name="problem">The node's error response.</param>
    /// <param name="endpoint">The node.</param>
    public RaftClusterException(Problem problem, Uri? endpoint)
        : base((problem ?? throw new ArgumentNullException(nameof(problem))).ToString())
    {
        Problem = problem;
        Endpoint = endpoint;
        Outcome = problem.Outcome;
    }

    /// <summary>Creates an exception for a failure that the client detected.</summary>
    /// <param name="message">The error message.</param>
    /// <param name="outcome">Whether the write was applied.</param>
    /// <param name="endpoint">The node that was contacted last.</param>
    /// <param name="inner">The cause.</param>
    public RaftClusterException(string message, Outcome outcome, Uri? endpoint, Exception? inner)
        : base(message, inner)
    {
        Outcome = outcome;
        Endpoint = endpoint;
    }

    /// <summary>The node's error response; null if there was none.</summary>
    public Problem? Problem { get; }

    /// <summary>The error code, such as <c>compacted</c>; null if no node returned one.</summary>
    public string? Code => Problem?.Code;

    /// <summary>For a write: whether it was applied.</summary>
    public Outcome Outcome { get; }

    /// <summary>Whether the node reported that a later retry may succeed.</summary>
    public bool Retryable => Problem?.Retryable ?? false;

    /// <summary>The leader, as far as the node knew.</summary>
    public LeaderInfo? Leader => Problem?.Leader;

    /// <summary>The node that was contacted last.</summary>
    public Uri? Endpoint { get; }
}

/// <summary>
/// No node served the request in time: none could be reached, or there was no leader. A write was certainly not
/// applied.
/// </summary>
public sealed class ClusterUnavailableException : RaftClusterException
{
    /// <summary>Creates an exception from a node's error response.</summary>
    /// <param name="problem">The last node's error response.</param>
    /// <param name="endpoint">That node.</param>
    public ClusterUnavailableException(Problem problem, Uri? endpoint)
        : base(problem, endpoint) { }

    /// <summary>Creates an exception for a request to which no node responded.</summary>
    /// <param name="message">The error message.</param>
    /// <param name="endpoint">The node that was contacted last.</param>
    /// <param name="inner">The cause.</param>
    public ClusterUnavailableException(string message, Uri? endpoint, Exception? inner)
        : base(message, Outcome.NotApplied, endpoint, inner) { }
}

/// <summary>
/// The outcome of a write is unknown: it may have been applied, may be applied later, or may never be. A write with an
/// idempotency key was retried until the timeout, and calling again with the same key is safe. A write without one is
/// never retried automatically: read the row, or write again with a precondition.
/// </summary>
public sealed class OutcomeUnknownException : RaftClusterException
{
    /// <summary>Creates an exception for a node that reported an unknown outcome.</summary>
    /// <param name="problem">The node's error response.</param>
    /// <param name="endpoint">The node.</param>
    public OutcomeUnknownException(Problem problem, Uri? endpoint)
        : base(problem with { Outcome = Outcome.Unknown }, endpoint) { }

    /// <summary>Creates an exception for a response that did not arrive.</summary>
    /// <param name="message">The error message.</param>
    /// <param name="endpoint">The node.</param>
    /// <param name="inner">The cause.</param>
    public OutcomeUnknownException(string message, Uri? endpoint, Exception? inner)
        : base(message, Outcome.Unknown, endpoint, inner) { }
}

/// <summary>
/// The write's fence is not the lock's current grant, or the row is guarded by a lock and no fence was sent. Nothing
/// was changed, and the caller must assume that it does not hold the lock.
/// </summary>
public sealed class FencedException : RaftClusterException
{
    /// <summary>Creates an exception from a node's error response.</summary>
    /// <param name="problem">The node's error response.</param>
    /// <param name="endpoint">The node.</param>
    public FencedException(Problem problem, Uri? endpoint)
        : base(problem, endpoint) { }
}

/// <summary>Another row has the same values in a unique index. Nothing was changed.</summary>
/// <param name="problem">The node's error response.</param>
/// <param name="endpoint">The node.</param>
public sealed class UniqueViolationException(Problem problem, Uri? endpoint) : RaftClusterException(problem, endpoint)
{
    /// <summary>The index's name.</summary>
    public string Index => Problem!.IndexName ?? "";
}

/// <summary>Another owner holds the lock, and the wait has timed out. Nothing was changed.</summary>
public sealed class LockHeldException : RaftClusterException
{
    /// <summary>Creates an exception for a lock that another owner holds.</summary>
    /// <param name="name">The lock.</param>
    /// <param name="held">The current holder.</param>
    public LockHeldException(string name, LockResult.Held held)
        : base($"The lock '{name}' is held{held?.By}.", Outcome.NotApplied, endpoint: null, inner: null)
    {
        Lock = name;
        Holder = held!;
    }

    /// <summary>The lock.</summary>
    public string Lock { get; }

    /// <summary>The current holder.</summary>
    public LockResult.Held Holder { get; }
}

/// <summary>A write was rejected, and <see cref="RaftClusterOptions.ThrowOnRefusal"/> is on: nothing changed.</summary>
/// <param name="message">Describes the condition that failed.</param>
/// <param name="currentRevision">The revision of the row's last change, if there is one.</param>
public sealed class WriteRefusedException(string message, long? currentRevision)
    : RaftClusterException(message, Outcome.NotApplied, endpoint: null, inner: null)
{
    /// <summary>The revision of the row's last change; null when there is no row, and for a transaction.</summary>
    public long? CurrentRevision { get; } = currentRevision;
}
