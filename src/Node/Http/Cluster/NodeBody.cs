using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Platform.Configuration;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace RaftCluster.Node.Http;

// The response of GET /v1/node and its parts. [Described] supplies the texts for OpenAPI. Null members are left out of
// the JSON, except for those with JsonIgnore(Condition = Never). In these names, a "copy" is a node's replica of the
// tables without a leader. A placed table is such a table whose partitions are each stored on only some members.
[Described("A node's diagnostic report, for troubleshooting.", Name = "Node")]
internal sealed record NodeBody(
    string Node,
    string Version,
    [Described("The newest version of the peer protocol that the node supports.")] int Protocol,
    string Runtime,
    string System,
    int Processors,
    DateTimeOffset StartedAt,
    [Described("The current time on the node's clock.")] DateTimeOffset Now,
    [Described("The clock source that Linux uses.")] [property: JsonIgnore(Condition = Never)] string? ClockSource,
    [Described("The latency of Raft log fsyncs. Each write waits for one fsync.")]
    [property: JsonIgnore(Condition = Never)]
        LatencyBody? Sync,
    PeerBody[] Peers,
    HistoryBody History,
    [Described("Changes when the cluster is restored, recovered or recreated. Absent before the first write.")]
        string? Incarnation,
    [Described(
        "The time of the cluster's first write, if known. Nodes that report different "
            + "times have data from different incarnations of the cluster."
    )]
        DateTimeOffset? FirstWriteAt,
    [Described("The time of the last write that the node has applied, if any.")] DateTimeOffset? LastWriteAt,
    [Described(
        "When a client last sent a revision that the cluster has lost; null "
            + "if that has not happened since the node started."
    )]
    [property: JsonIgnore(Condition = Never)]
        DateTimeOffset? LostPositionAt,
    [Described("The corruption that the last check of the node's files found; null if it found none.")]
    [property: JsonIgnore(Condition = Never)]
        string? Damage,
    [Described(
        "The members that are so slow that this leader no longer retains "
            + "Raft log entries for them, until they catch up."
    )]
        string[] TooSlowMembers,
    [Described(
        "The routes and background tasks that most recently failed with an internal error, since the node started."
    )]
        InternalErrorBody[] InternalErrors,
    [Described("The first 100 indexes that have failed, each as TABLE/INDEX.")] string[] FailedIndexes,
    [Described("What this node uses outside the cluster, and fails or is slow now.")] DependencyBody[] Dependencies,
    [Described("The replica of the leaderless tables, if there are any.")] OwnCopyBody? Copies,
    [Described("The TLS certificate that the node presents; null without TLS.")]
    [property: JsonIgnore(Condition = Never)]
        CertificateBody? Certificate,
    [Described("The number of distinct tokens in the node's `--admin-token-file`, if that option is set.")]
        int? AdminTokenCount,
    [Described("The rotations (`token`, `cert`) that `raftctl rotate` has not finished on this node.")]
        string[] UnfinishedRotations,
    decimal ElectionTimeoutMs,
    decimal HeartbeatIntervalMs,
    decimal MaxClockSkewMs,
    // The limits on history, by age and by count. Null means no limit.
    [property: JsonIgnore(Condition = Never)] long? KeepHistoryMs,
    [property: JsonIgnore(Condition = Never)] long? KeepRevisions,
    [Described("The heap size, from which the node's memory budgets are derived.")] long HeapBytes,
    [Described(
        "The node's two resource budgets, memory and open files, each followed by the pools into which it is divided."
    )]
        BudgetBody[] Budgets,
    [Described("The options that should be equal on all voters.")] Setting[] Settings,
    [Described("The options that the node was started with. Secret values are shown as (hidden).")]
        Dictionary<string, string> Options
);

internal sealed record DependencyBody(
    [Described("One of `audit`, `backup`, `dns`, `leaderless`, `log` and `traces`. Later versions may add more.")]
        string Name,
    string Problem
);

internal sealed record InternalErrorBody(
    [Described("The kind of request, or the background task.")] string Source,
    [Described("The last exception. The node's log has the stack trace.")] string Reason,
    DateTimeOffset At,
    [Described("How many times the request or task has failed.")] long Count
);

internal sealed record BudgetBody(
    string Name,
    [Described("The unit of the budget: bytes or files.")] string Unit,
    long Used,
    [Described("The amount that is always available to this pool, whatever other pools use.")] long Guaranteed,
    long Maximum,
    [Described("How many reservations this pool has rejected since the node's start.")] long Rejected
);

internal sealed record PeerBody(
    string Id,
    [Described("The member's heartbeat round-trip time; null if this node has sent it no heartbeats.")]
    [property: JsonIgnore(Condition = Never)]
        LatencyBody? RoundTrip,
    [Described("Why this node can't connect to the member's peer port; null unless that is known to fail.")]
    [property: JsonIgnore(Condition = Never)]
        string? LinkFailure
);

/// <summary>The range of revisions that are still readable, and the time of the oldest one.</summary>
internal sealed record HistoryBody(
    long OldestRevision,
    long Revision,
    DateTimeOffset? OldestAt,
    [Described("How many revisions of that range a restore or a recovery has skipped.")] long Skipped
);

/// <summary>
/// The state of this node's replica of the tables without a leader. <c>Incomplete</c> counts the tables for which it
/// may have lost writes. <c>CompareEveryMs</c> is the interval at which it compares its rows with the other replicas.
/// </summary>
internal sealed record OwnCopyBody(
    int Incomplete,
    double CompareEveryMs,
    CopyPeerBody[] Peers,
    [Described("On the leader: the status of each sharded table.")] PlacedBody[] Placed,
    [Described("The files in the node's data directory that contain quarantined rows.")] string[] LostFiles
);

internal sealed record PlacedBody(
    string Table,
    [Described("The number of partitions that are moving or waiting to move.")] int Unsettled,
    bool Paused,
    string[] Warnings,
    [Described("The number of partitions for which the leader can't reach a majority of the replicas.")] int Unavailable
);

/// <summary>
/// Another replica: the number of rows whose writes it has missed and that this node has yet to send (hints), and the
/// time since the two last compared their rows.
/// </summary>
internal sealed record CopyPeerBody(string Node, int Hints, double ComparedAgoMs);

internal sealed record CertificateBody(
    string Subject,
    DateTime NotBefore,
    DateTime NotAfter,
    [Described("The earliest expiry time among the certificate and the CAs in its chain.")] DateTime ChainNotAfter,
    [Described("The subject of the certificate in the chain that expires first.")] string FirstToExpire,
    [Described("The SHA-256 of the public key of its CA; absent when that is not in `--tls-ca`.")] string? Authority,
    [Described("The SHA-256 of the public key of each CA in `--tls-ca`.")] string[] TrustedAuthorities,
    [Described("The DNS names and IP addresses that the certificate is valid for.")] string[] Names,
    [Described("Why the node can't use the TLS files that are on its disk now; absent when it can.")]
        string? FilesProblem
);

[Described("The latency of an operation over its last 1,024 runs, in milliseconds.", Name = "Latency")]
internal sealed record LatencyBody(
    [Described("How many times the operation has run since the node started.", Minimum = 0)] long Count,
    decimal P50Ms,
    decimal P99Ms,
    decimal MaxMs
)
{
    public static LatencyBody? Of(Latency? latency) =>
        latency is null
            ? null
            : new(
                latency.Count,
                Milliseconds(latency.Median),
                Milliseconds(latency.High),
                Milliseconds(latency.MaxDuration)
            );

    public static decimal Milliseconds(TimeSpan time) =>
        Math.Round((decimal)time.Ticks / TimeSpan.TicksPerMillisecond, 3);
}
