using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Membership;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Locks;

namespace RaftCluster.Node.Api;

/// <summary>
/// The result of a request, independent of the protocol. Each protocol translates it into its own response.
/// </summary>
/// <remarks>
/// These are the cases of the core. Each feature declares its own, and writes their responses. <c>Revision</c> is the
/// revision that the request wrote or read at. <c>Next</c> is where the next page starts, or null on the last page.
/// </remarks>
internal abstract record Result
{
    /// <summary>The request failed. The problem says whether a change was applied.</summary>
    public sealed record Rejected(Problem Problem) : Result;

    /// <summary>The write is on the leader's disk, and no more is promised.</summary>
    public sealed record Accepted(long Index, long Term) : Result;

    /// <summary>
    /// A row was written. Version 1 normally means that it was created; <paramref name="Existed"/> says that it
    /// replaced a row nevertheless. The lease is 0 for none.
    /// </summary>
    public sealed record Written(long Revision, long Version, long Lease = 0, bool Existed = false) : Result;

    /// <summary>
    /// A table was defined. Version 1 normally means that it was created; <paramref name="Existed"/> says that it
    /// existed nevertheless, as <c>kv</c> does before its first definition.
    /// </summary>
    public sealed record TableDefined(long Revision, long Version, bool Existed, DefinitionNotes Notes) : Result;

    public sealed record ColumnChanged(long Revision, Table Table, bool IsNew, string? Warning) : Result;

    /// <summary>A row was written under a key that the cluster made: digits or a UUID.</summary>
    public sealed record Inserted(string Table, string Key, long Revision, long Version, long Lease) : Result;

    public sealed record Deleted(long Revision) : Result;

    public sealed record RangeDeleted(long Revision, long Count) : Result;

    public sealed record Dropped(long Revision, long Rows) : Result;

    /// <summary>A transaction was decided.</summary>
    public sealed record Transacted(TransactionInput Input, Outcome.Transacted Outcome) : Result
    {
        /// <summary>
        /// The remaining milliseconds of its rows' leases, by lease id; null if they were not looked up.
        /// </summary>
        public Dictionary<long, long>? LeaseTimes { get; init; }
    }

    public sealed record LeaseGranted(long Revision, long Id, long TtlMs) : Result;

    public sealed record LockHeld(
        long Revision,
        string Name,
        string Owner,
        OperationResult.LockHeld Holding,
        TimeSpan Ttl
    ) : Result;

    public sealed record LockReleased(long Revision) : Result;

    /// <summary>History was dropped, as far as the subscriptions in <paramref name="HeldBy"/> allow.</summary>
    public sealed record Compacted(long Revision, long OldestRevision, IReadOnlyList<string> HeldBy) : Result;

    /// <summary>
    /// A token was created. <paramref name="Token"/> is null unless this request generated its secret.
    /// </summary>
    public sealed record TokenCreated(long Revision, long Version, string Name, TokenRow Row, string? Token) : Result;

    /// <summary>The items of a batch were decided, each by itself.</summary>
    public sealed record Batched(long Revision, BatchItem[] Items, Decision[] Decisions) : Result;

    /// <summary>A table. The size is present only for a built-in table.</summary>
    public sealed record TableFound(long Revision, Table Table, TableSize? Size) : Result;

    /// <summary>The tables as of the revision <paramref name="At"/>.</summary>
    public sealed record TablesListed(long Revision, long At, IReadOnlyList<(Table Table, TableSize? Size)> Items)
        : Result;

    public sealed record TokenFound(long Revision, NamedToken Token) : Result;

    /// <summary>A token, role or issuer is enabled.</summary>
    public sealed record Enabled(long Revision) : Result;

    public sealed record TokensListed(long Revision, IReadOnlyList<NamedToken> Items) : Result;

    /// <summary>A lock that is held, or guards rows.</summary>
    public sealed record LockFound(long Revision, string Name, LockRow Row) : Result;

    /// <summary>A page of locks, with only the lengths of their queues.</summary>
    public sealed record LocksListed(
        long Revision,
        IReadOnlyList<(string Name, LockRow Row, int Waiting)> Items,
        string? Next
    ) : Result;

    /// <summary>A lease's TTL and remaining time, as after a renewal.</summary>
    public sealed record LeaseTime(long Id, TimeSpan Ttl, TimeSpan Remaining) : Result;

    /// <summary>A lease, and the first of the rows and locks on it.</summary>
    public sealed record LeaseFound(
        long Revision,
        long Id,
        LeaseRecord Lease,
        TimeSpan Remaining,
        IReadOnlyList<RowName> Rows,
        bool HasMore
    ) : Result;

    /// <summary>A page of leases, and the id with which the next one begins.</summary>
    public sealed record LeasesListed(long Revision, IReadOnlyList<ListedLease> Items, long? Next) : Result;

    /// <summary>The members, and whether the request added one.</summary>
    public sealed record MembersListed(MembersBody Body, bool IsAdded) : Result;

    /// <summary>
    /// The leader after an operator's request, and whether this node is drained if the request was about that.
    /// </summary>
    public sealed record LeaderReported(Member? Leader, long Term, bool? IsDrained = null) : Result;

    /// <summary>The versions of a row. <paramref name="RowRevision"/> is null unless the table is shared.</summary>
    public sealed record VersionsFound(Table Table, ConflictView Row, long? RowRevision = null) : Result;

    /// <summary>A page of conflicts, and the first key of the next.</summary>
    public sealed record ConflictsListed(Table Table, IReadOnlyList<ConflictView> Items, byte[]? Next) : Result;

    /// <summary>Another node's response was already relayed to the caller.</summary>
    public sealed record AlreadyResponded : Result;

    /// <summary>The caller forbids forwarding, and must send the request to the leader itself.</summary>
    public sealed record Redirect(Member Leader) : Result;

    /// <summary>The request is waiting, for example for a lock.</summary>
    public sealed record Pending(Task<Result> Final) : Result;

    /// <summary>There is no response yet: the handler must run the request again.</summary>
    public sealed record Retry : Result;

    /// <summary>This node leads no longer, and the node that forwarded the request must find the leader.</summary>
    public sealed record NotLeader : Result;

    /// <summary>
    /// An attempt on <see cref="LeaderPath"/> has left nothing behind that its problem does not report. Without a
    /// problem, the request is tried again, at whichever node leads.
    /// </summary>
    public sealed record Declined(Problem? Problem = null) : Result;

    /// <summary>The caller is gone.</summary>
    public sealed record Abandoned : Result;
}
