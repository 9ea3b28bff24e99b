using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>What came of a <see cref="Write"/>. Each protocol turns it into an answer of its own.</summary>
internal abstract record Result
{
    private Result()
    {
    }

    /// <summary>The request is refused, or nobody knows what became of it.</summary>
    public sealed record Refused(Problem Problem) : Result;

    /// <summary>The write is on the leader's disk, and no more is promised.</summary>
    public sealed record Accepted(long Index, long Term) : Result;

    /// <summary>A row or a definition was written. With <paramref name="WasThere"/> it counts as replaced even in its first version.</summary>
    public sealed record Written(long Revision, long Version, long Lease = 0, bool WasThere = false) : Result;

    /// <summary>A row was written under a key that the cluster made: digits or a UUID.</summary>
    public sealed record Inserted(string Table, string Key, long Revision, long Version, long Lease) : Result;

    /// <summary>One thing was removed.</summary>
    public sealed record Deleted(long Revision) : Result;

    /// <summary>The rows of a range were removed.</summary>
    public sealed record RangeDeleted(long Revision, long Count) : Result;

    /// <summary>A table or a lease was removed, with its rows.</summary>
    public sealed record Dropped(long Revision, long Rows) : Result;

    /// <summary>A transaction was decided.</summary>
    public sealed record Transacted(TransactionInput Input, Outcome.Transacted Outcome) : Result;

    /// <summary>A lease was made.</summary>
    public sealed record LeaseGranted(long Revision, long Id, long TtlMs) : Result;

    /// <summary>The caller holds the lock.</summary>
    public sealed record LockHeld(long Revision, string Name, string Owner, OperationResult.LockHeld Holding, TimeSpan Ttl) : Result;

    /// <summary>A lock was given back.</summary>
    public sealed record LockReleased(long Revision) : Result;

    /// <summary>History was dropped.</summary>
    public sealed record Compacted(long Revision, long OldestRevision) : Result;

    /// <summary>A token was made. <paramref name="Token"/> is null unless this very request made its secret.</summary>
    public sealed record TokenMade(long Revision, long Version, string Name, TokenRow Row, string? Token) : Result;

    /// <summary>The request waits, as for a lock.</summary>
    public sealed record Pending(Task<Result> Final) : Result;

    /// <summary>Nothing is to be told yet: the request is to be made again.</summary>
    public sealed record Again : Result;

    /// <summary>This node leads no longer, and the node that forwarded the request must find the leader.</summary>
    public sealed record NotLeader : Result;

    /// <summary>The caller is gone.</summary>
    public sealed record Abandoned : Result;
}
