using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus.Telemetry;
using RaftCluster.Node.Platform.Configuration;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace RaftCluster.Node.Http;

// The response of GET /v1/node and its parts. [Described] supplies the texts for OpenAPI. Null members are left out of
// the JSON, except for those with JsonIgnore(Condition = Never). In these names, a "copy" is a node's replica of the
// tables without a leader. A placed table is such a table whose partitions are each stored on only some members.
[Described("A node's report of itself, for troubleshooting.", Name = "Node")]
internal sealed record NodeBody(
    string Node,
    string Version,
    [Described("The newest version of the protocol between nodes that it supports.")] int Protocol,
    string Runtime,
    string System,
    int Processors,
    DateTimeOffset StartedAt,
    [Described("The time on its clock.")] DateTimeOffset Now,
    [Described("The clock source that Linux uses.")] [property: JsonIgnore(Condition = Never)] string? ClockSource,
    [Described("How long the log's syncs took. Each write waits for one.")]
    [property: JsonIgnore(Condition = Never)]
        LatencyBody? Sync,
    PeerBody[] Peers,
    HistoryBody History,
    [Described("Changes when the cluster is restored, recovered or recreated. Absent before the first write.")]
        string? Incarnation,
    [Described("The time of the cluster's first write, if it knows one. Different times mean two histories.")]
        DateTimeOffset? FirstWriteAt,
    [Described("The time of the last write that it has applied, if any.")] DateTimeOffset? LastWriteAt,
    [Described("When a client last showed it a revision that the cluster has lost; null if none has since its start.")]
    [property: JsonIgnore(Condition = Never)]
        DateTimeOffset? LostPositionAt,
    [Described("The damage that the last check of its files found; null for none.")]
    [property: JsonIgnore(Condition = Never)]
        string? Damage,
    [Described("The members for which this leader has stopped holding its log, until they catch up.")]
        string[] TooSlowMembers,
    [Described("The routes and background tasks that have most recently met a bug, since its start.")]
        InternalErrorBody[] InternalErrors,
    [Described("The first 100 indexes that have failed, each as TABLE/INDEX.")] string[] FailedIndexes,
    [Described("The replica of the tables without a leader, if there are any.")] OwnCopyBody? Copies,
    [Described("The certificate that it presents; null without TLS.")]
    [property: JsonIgnore(Condition = Never)]
        CertificateBody? Certificate,
    [Described("How many different tokens its `--admin-token-file` has, if it has one.")] int? AdminTokenCount,
    [Described("`token` and `cert`, while that `raftctl rotate` has not ended here.")] string[] UnfinishedRotations,
    decimal ElectionTimeoutMs,
    decimal HeartbeatIntervalMs,
    decimal MaxClockSkewMs,
    // The limits on history, by age and by count. Null means no limit.
    [property: JsonIgnore(Condition = Never)] long? KeepHistoryMs,
    [property: JsonIgnore(Condition = Never)] long? KeepRevisions,
    [Described("The size of the heap, from which its budgets follow.")] long HeapBytes,
    [Described("The two root budgets, memory and files, each followed by its pools.")] BudgetBody[] Budgets,
    [Described("The options that should be equal on all voters.")] Setting[] Settings,
    [Described("The options that were specified at its start; values of secrets are (hidden).")]
        Dictionary<string, string> Options
);

internal sealed record InternalErrorBody(
    [Described("The kind of request, or the background task.")] string Source,
    [Described("Its last exception. The node's log has the stack.")] string Reason,
    DateTimeOffset At,
    [Described("How often it has failed.")] long Count
);

internal sealed record BudgetBody(
    string Name,
    [Described("What it counts: bytes or files.")] string Unit,
    long Used,
    [Described("The amount that is always available to it, whatever other pools use.")] long Guaranteed,
    long Maximum,
    [Described("How many reservations it has rejected since the node's start.")] long Rejected
);

internal sealed record PeerBody(
    string Id,
    [Described("How long it took to respond to heartbeats; null when this node sent it none.")]
    [property: JsonIgnore(Condition = Never)]
        LatencyBody? RoundTrip,
    [Described("Why this node can't connect to its peer port; null unless that is known to fail.")]
    [property: JsonIgnore(Condition = Never)]
        string? LinkFailure
);

/// <summary>The range of revisions that are still readable, and the time of the oldest one.</summary>
internal sealed record HistoryBody(long OldestRevision, long Revision, DateTimeOffset? OldestAt);

/// <summary>
/// The state of this node's replica of the tables without a leader. <c>Incomplete</c> counts the tables for which it
/// may have lost writes. <c>CompareEveryMs</c> is the interval at which it compares its rows with the other replicas.
/// </summary>
internal sealed record OwnCopyBody(
    int Incomplete,
    double CompareEveryMs,
    CopyPeerBody[] Peers,
    [Described("On the leader: the status of each placed table.")] PlacedBody[] Placed,
    [Described("The files in its data folder with rows that it has set aside.")] string[] LostFiles
);

internal sealed record PlacedBody(
    string Table,
    [Described("The number of partitions that are moving or waiting to move.")] int Unsettled,
    bool Paused,
    string[] Warnings,
    [Described("The partitions of which the leader reaches no majority of the owners.")] int Unavailable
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
    [Described("The earliest end of the certificate and the CAs above it.")] DateTime ChainNotAfter,
    [Described("The subject of the certificate with that end.")] string FirstToExpire,
    [Described("The SHA-256 of the public key of its CA; absent when that is not in `--tls-ca`.")] string? Authority,
    [Described("The same for each CA in `--tls-ca`.")] string[] TrustedAuthorities,
    [Described("The DNS names and IP addresses that it is for.")] string[] Names,
    [Described("Why it can't use the TLS files that are on its disk now; absent when it can.")] string? FilesProblem
);

[Described("The latency of an operation over its last 1,024 runs, in milliseconds.", Name = "Latency")]
internal sealed record LatencyBody(
    [Described("How often it was done since the node's start.", Minimum = 0)] long Count,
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

    public static decimal Milliseconds(TimeSpan time) => Math.Round((decimal)time.TotalMilliseconds, 3);
}
