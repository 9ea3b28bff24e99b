using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Http.OpenApi;

/// <summary>
/// Describes the headers of responses for the OpenAPI document: each with its name, the schema of its value, and its
/// description. <c>Header.Common</c> makes it a shared component, to which endpoints refer.
/// </summary>
internal static class ResponseHeaders
{
    /// <summary>The headers that are added to the description of every response.</summary>
    public static readonly Header[] OfAll =
    [
        Header.Common(
            HeaderNames.Session,
            Text,
            "A token for the newest revision that this session has seen at each site: never older than the one "
                + "that was sent. It has at most 736 letters, digits, - and _."
        ),
        Header.Common(
            HeaderNames.Revision,
            Long,
            "The revision that was read or written. For an error, the node's current revision."
        ),
        Header.Common(HeaderNames.Term, Long, "The Raft term."),
        Header.Common(HeaderNames.Node, Text, "The node that the client talks to, also when the leader responded."),
        Header.Common(HeaderNames.Leader, Text, "The leader's id; absent while none is known."),
        Header.Common(HeaderNames.Role, WordsOf<Role>(HttpCodes.Text), "The Raft role of the node named in Raft-Node."),
        Header.Common(
            HeaderNames.Slow,
            Bool,
            "Present if the disk of the node named in Raft-Node is slow, so that other nodes respond sooner."
        ),
        Header.Common(
            HeaderNames.Staleness,
            Amount,
            "How far behind the leader the response is at most, in milliseconds: 0 for "
                + "linearizable reads and for writes; absent while nothing is known."
        ),
        Header.Common(
            HeaderNames.Covers,
            Words(Coverage.ThisSite, Coverage.SomeReplicas),
            "Present if the response gives a weaker guarantee than Raft-Consistency or "
                + "Raft-Site asked for. this-site: a shared table may lack other sites' writes. "
                + "some-replicas: the replicas that responded may lack a write."
        ),
    ];

    public static readonly Header WriteCount = Header.Common(
        HeaderNames.Version,
        Long.AtLeast(1),
        "How many times the row has been written since it was created."
    );

    public static readonly Header OnLease = Header.Common(
        HeaderNames.Lease,
        Long.AtLeast(1),
        "The lease that the row is attached to."
    );

    public static readonly Header LeaderOnly = Header.Common(
        HeaderNames.Durability,
        Text,
        "leader: the write is on the leader's disk alone."
    );

    public static readonly Header PreferenceApplied = Header.Common(
        "Preference-Applied",
        Text,
        "respond-async (RFC 7240)."
    );

    public static readonly Header Scanned = Header.Common(
        HeaderNames.Scanned,
        Long,
        "With where, index or sort: how many rows were read. A long response has the field scanned instead."
    );

    public static readonly Header Next = Header.Common(
        HeaderNames.Next,
        Text,
        "The token of the next page, in an NDJSON response; absent on the last one."
    );

    public static readonly Header ETag = Header.Common(
        "ETag",
        Text,
        "The revision of the row's last change, in double quotes."
    );

    public static readonly Header RetryAfter = Header.Common("Retry-After", Int, "Seconds.");

    public static readonly Header Allow = Header.Common("Allow", Text, "The HTTP methods that the resource supports.");

    public static readonly Header Location = Header.Common(
        "Location",
        RelativeUrl,
        "The URL of the created resource; for a redirect, the same request on the leader."
    );

    public static readonly Header Replayed = Header.Common(
        HeaderNames.Replayed,
        Words("true"),
        "true: the write was done before under this idempotency key, and this is the response it got then."
    );

    public static readonly Header Copies = Header.Common(
        HeaderNames.Copies,
        Text.Matching("^[0-9]+/[0-9]+$"),
        "For a leaderless table: how many of its replicas have the write, such as 2/3."
    );

    public static readonly Header StandIns = Header.Common(
        HeaderNames.StandIns,
        Int.AtLeast(1),
        "For a sharded table: how many of the replicas counted in Raft-Copies are "
            + "stand-ins, which accepted the write for an unreachable replica."
    );

    public static readonly Header Context = Header.Common(
        HeaderNames.Context,
        Text,
        "For a leaderless table that keeps or merges conflicting versions: the context that a "
            + "write sends back as Raft-Resolve to replace the version shown."
    );

    public static readonly Header TimeLeft = Header.Common(
        HeaderNames.Ttl,
        Long.AtLeast(0),
        "For a row that expires: the remaining milliseconds. Absent if the leader did not report the time of its "
            + "lease."
    );

    public static readonly Header OpenVersions = Header.Common(
        HeaderNames.Conflicts,
        Int.AtLeast(1),
        "For a shared or leaderless table: how many other concurrent versions the row has. conflicts=true shows them."
    );
}
