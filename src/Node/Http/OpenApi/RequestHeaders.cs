using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Platform.Configuration;
using static RaftCluster.Node.Api.ProblemCode;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>
/// Describes the headers of requests for the OpenAPI document, each with the errors that it can cause.
/// </summary>
internal static class RequestHeaders
{
    private static readonly Schema _replicaCount = OneOf(Int.AtLeast(1), Words("majority", "quorum", "all"));

    public static readonly Parameter Consistency = Option(
        HeaderNames.Consistency,
        WordsOf<ReadConsistency>().Default("linearizable"),
        "How fresh a read must be.",
        NoLeader,
        NotCaughtUp
    );

    public static readonly Parameter Session = Option(
        HeaderNames.Session,
        Text,
        "The session token from the last response. With Raft-Consistency: session the node waits until it has "
            + "applied what the session saw; without a token such a read is served at once. A request for a shared "
            + "table first waits for what the session saw at linked sites, unless it is a local read. A malformed "
            + "token, or one from an unrelated cluster or another epoch, gets 400 on every request. A token from "
            + "another site gets 400 if the request names a revision or a fencing token, or renews a lease."
    );

    public static readonly Parameter MaxStaleness = Option(
        HeaderNames.MaxStaleness,
        Period.Examples("500ms", "5s"),
        "With Raft-Consistency: bounded, how far behind the leader the response may be. It "
            + "is required with bounded, and gets 400 with session or local."
    );

    public static readonly Parameter Wait = Option(
        HeaderNames.Wait,
        Period.Examples("500ms", "5s").Default("5s"),
        "How long the node may wait to become fresh enough, to find a leader, "
            + $"or to commit; at most {Duration.Format(RequestOptions.MaxWait)}."
    );

    public static readonly Parameter Fallback = Option(
        HeaderNames.Fallback,
        Words("leader", "fail").Default("leader"),
        "What a node does when it can't catch up in time: forward the read to the leader (after waiting for "
            + "half of the timeout, at most a second), or return 503 not-caught-up. In a leaderless table, fail "
            + "makes a session or bounded read return 503 if too few replicas respond."
    );

    public static readonly Parameter Durability = Option(
        HeaderNames.Durability,
        WordsOf<Durability>(HttpCodes.Text).Default("quorum"),
        "When a write is acknowledged: quorum, when a majority has it on disk; all, "
            + "when every voter has (504 durability-timeout "
            + "with outcome applied when that does not happen in time); leader, when the leader has (202, "
            + "and it may be lost).",
        Overloaded,
        CommitTimeout,
        DurabilityTimeout
    );

    public static readonly Parameter Forward = Option(
        HeaderNames.Forward,
        Words("never"),
        "never: a node that would forward the request returns 307 with the leader's address instead.",
        NoLeader
    );

    public static readonly Parameter IfMatch = Option(
        HeaderNames.IfMatch,
        Text.Examples("\"42\"", "*"),
        "A list of entity tags, or *: the request runs only if the row's ETag is one of them, or, with *, if "
            + "the row exists. Weak tags never match. It is checked before If-None-Match.",
        PreconditionFailed
    );

    public static readonly Parameter IfNoneMatch = Option(
        HeaderNames.IfNoneMatch,
        Text.Examples("\"42\"", "*"),
        "A list of entity tags, or *: the request runs only if the row's ETag is none of them, or if the row "
            + "does not exist. Weak tags match like strong ones. A write can't combine a list "
            + "with If-Match: *."
    );

    public static readonly Parameter Fence = Option(
        HeaderNames.Fence,
        Text.Examples("jobs;17"),
        "The locks that the writer holds. Each is a lock's name, percent-encoded as in a path, and its fencing "
            + "token, as in jobs;17. For several locks, use commas, or repeat the header or parameter. The locks are "
            + "checked when the write is applied. The write gets 412 fenced if a lock is not held with that token, "
            + "or if it changes keys that a lock guards and lacks that lock's token.",
        Fenced
    );

    public static readonly Parameter IdempotencyKey = Option(
        HeaderNames.IdempotencyKey,
        Text.Matching("^[ -~]+$").Between(1, CallerOptions.MaxIdempotencyKeyLength),
        "An ASCII name for this write. Its outcome, even a rejection, is stored, and the same write sent again "
            + "gets that response (Raft-Replayed: true), even after a leader change (a retried request for a lock "
            + "gets the lock's present state); a different write with the same name gets 422. Outcomes are kept for "
            + "24 h, up to the newest 2,000,000, unless the node is configured otherwise.",
        IdempotencyKeyReused
    );

    public static readonly Parameter W = Option(
        HeaderNames.W,
        _replicaCount,
        "For a leaderless table: how many disks must have a write before the response. A majority "
            + "of the replicas when neither the request nor the table says otherwise.",
        TooFewCopies,
        CopiesTimeout
    );

    public static readonly Parameter R = Option(
        HeaderNames.R,
        _replicaCount,
        "For a leaderless table: how many replicas must respond to a read. A majority "
            + "when neither the request nor the table says otherwise.",
        TooFewCopies
    );

    public static readonly Parameter Sloppy = Option(
        HeaderNames.Sloppy,
        Words("true", "false"),
        "For a leaderless table: whether fewer replicas are enough when the others are "
            + "unreachable. At least one is required. Raft-Copies reports how many took part."
    );

    public static readonly Parameter Resolve = Option(
        HeaderNames.Resolve,
        Text,
        "For a shared or leaderless table that keeps conflicting versions: the causal context that a read "
            + "returned. The write replaces only the versions that this read showed. In a leaderless table that "
            + "merges conflicts, it changes only what differs from that read.",
        ConflictOpen,
        TooManyVersions
    );

    public static readonly Parameter Site = Option(
        HeaderNames.Site,
        WordsOf<SiteChoice>(),
        "For a shared table whose rows are each written at one site: whether that site responds (home), or "
            + "the one that received the request (here). The default is home for writes, and here for reads.",
        NotHome
    );

    /// <summary>The headers of a read that any node serves once it is fresh enough.</summary>
    public static readonly Parameter[] OfReads = [Consistency, Session, MaxStaleness, Wait, Fallback, Forward];

    /// <summary>The headers of a write that goes through the log.</summary>
    public static readonly Parameter[] OfWrites = [Session, Wait, Durability, Forward, Fence, IdempotencyKey];

    /// <summary>The headers of a request that the leader serves.</summary>
    public static readonly Parameter[] OfLeader = [Session, Wait, Forward];

    /// <summary>The headers of a request that the receiving node serves itself.</summary>
    public static readonly Parameter[] OfNode = [Session, Wait];

    /// <summary>The headers that compare entity tags.</summary>
    public static readonly Parameter[] Conditions = [IfMatch, IfNoneMatch];

    /// <summary>
    /// Describes a header that can also be sent as a query parameter. The document defines it once, and adds its
    /// <paramref name="problems"/> to every endpoint that accepts it.
    /// </summary>
    private static Parameter Option(string header, Schema schema, string description, params ProblemCode[] problems) =>
        Parameter
            .InHeader(
                header,
                schema,
                $"{description} It can also be sent as the query parameter {RequestOptionNames.ParameterOf(header)}."
            )
            .Causing(problems)
            .SharedAs(RequestOptionNames.Headers[header].ToString());
}
