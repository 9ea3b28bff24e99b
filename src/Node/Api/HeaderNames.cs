namespace RaftCluster.Node.Api;

/// <summary>The names of this API's own headers. docs/reference/api.md explains those that clients use.</summary>
internal static class HeaderNames
{
    public const string Prefix = "Raft-";

    // Headers of requests. R and W are the read and write quorums of a table without a leader.
    public const string Consistency = "Raft-Consistency";
    public const string Durability = "Raft-Durability";
    public const string Fallback = "Raft-Fallback";
    public const string Fence = "Raft-Fence";
    public const string Forward = "Raft-Forward";
    public const string IdempotencyKey = "Idempotency-Key";
    public const string IdempotencyRepeat = "Idempotency-Repeat";
    public const string IfMatch = "If-Match";
    public const string IfNoneMatch = "If-None-Match";
    public const string LastEventId = "Last-Event-ID";
    public const string MaxStaleness = "Raft-Max-Staleness";
    public const string R = "Raft-R";
    public const string Resolve = "Raft-Resolve";
    public const string Session = "Raft-Session";
    public const string Site = "Raft-Site";
    public const string Sloppy = "Raft-Sloppy";
    public const string W = "Raft-W";
    public const string Wait = "Raft-Wait";

    /// <summary>The cluster that a request is meant for.</summary>
    public const string Incarnation = "RaftCluster-Incarnation";

    /// <summary>The only incarnation that may apply a hedged write.</summary>
    public const string Hedge = "Raft-Hedge";

    // Headers of responses.
    public const string Conflicts = "Raft-Conflicts";
    public const string Context = "Raft-Context";
    public const string Covers = "Raft-Covers";

    /// <summary>The revision of a deleted or expired row's tombstone, in a table without a leader.</summary>
    public const string Tombstone = "Raft-Tombstone";
    public const string Copies = "Raft-Copies";
    public const string StandIns = "Raft-Stand-Ins";
    public const string Leader = "Raft-Leader";
    public const string Lease = "Raft-Lease";
    public const string Next = "Raft-Next";
    public const string Node = "Raft-Node";
    public const string Replayed = "Raft-Replayed";
    public const string Revision = "Raft-Revision";
    public const string Role = "Raft-Role";
    public const string Scanned = "Raft-Scanned";
    public const string TableAbsent = "Raft-Table-Absent";
    public const string Slow = "Raft-Slow";
    public const string Staleness = "Raft-Staleness";
    public const string Term = "Raft-Term";
    public const string Ttl = "Raft-Ttl";
    public const string Version = "Raft-Version";

    /// <summary>Between nodes: the node that forwarded a request. The receiver rejects it unless it leads.</summary>
    public const string ForwardedBy = "Raft-Forwarded-By";

    /// <summary>Between nodes: the id, term and deadline of a forwarded write.</summary>
    public const string Attempt = "RaftCluster-Attempt";

    /// <summary>
    /// Between nodes: the bytes of rows that a forwarded write compared and rewrote, as two numbers. The node that
    /// forwarded it charges them to the caller.
    /// </summary>
    public const string Cost = "Raft-Cost";

    /// <summary>Between sites: the site that sends a request to the home of its rows.</summary>
    public const string FromSite = "Raft-From-Site";

    /// <summary>
    /// Between nodes: the name of the token that the client's certificate maps to, which only the first node sees.
    /// </summary>
    public const string Caller = "Raft-Caller";

    /// <summary>
    /// Between nodes: a forwarded request was rejected because this node does not lead; nothing was done.
    /// </summary>
    public const string ForwardRejected = "Raft-Forward-Refused";
}
