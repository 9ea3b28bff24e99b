using System.Collections.ObjectModel;

namespace RaftCluster.Client;

/// <summary>A node's diagnostic report: <c>GET /v1/node</c>.</summary>
public sealed record NodeReport
{
    /// <summary>Its id.</summary>
    public required string Node { get; init; }

    /// <summary>The version of its program.</summary>
    public string? Version { get; init; }

    /// <summary>The version of the protocol it speaks with the other nodes.</summary>
    public int Protocol { get; init; }

    /// <summary>The .NET that it runs on.</summary>
    public string? Runtime { get; init; }

    /// <summary>Its operating system.</summary>
    public string? System { get; init; }

    /// <summary>How many processors it may use.</summary>
    public int Processors { get; init; }

    /// <summary>When it started, by its clock.</summary>
    public DateTimeOffset StartedAt { get; init; }

    /// <summary>The time on the node's clock when it responded.</summary>
    public DateTimeOffset Now { get; init; }

    /// <summary>The system's clock source, as Linux names it.</summary>
    public string? ClockSource { get; init; }

    /// <summary>The recent latency of log syncs; null if there were none.</summary>
    public LatencyInfo? Sync { get; init; }

    /// <summary>The other nodes, with their heartbeat round-trip times.</summary>
    public IReadOnlyList<PeerInfo> Peers
    {
        get => field ?? []; // Deserialization leaves null here if the JSON lacks the member.
        init;
    }

    /// <summary>How far back its history reaches.</summary>
    public HistoryInfo? History { get; init; }

    /// <summary>The time of the cluster's first write; null if it knows none.</summary>
    public DateTimeOffset? FirstWriteAt { get; init; }

    /// <summary>The time of the last write that it has applied; null for none.</summary>
    public DateTimeOffset? LastWriteAt { get; init; }

    /// <summary>
    /// When a client last presented a revision that the cluster has lost, as after a rollback; null if none has.
    /// </summary>
    public DateTimeOffset? LostPositionAt { get; init; }

    /// <summary>The damage that the last check of its files found; null for none.</summary>
    public string? Damage { get; init; }

    /// <summary>The members for which this leader has stopped holding its log.</summary>
    public IReadOnlyList<string>? TooSlowMembers { get; init; }

    /// <summary>The routes and background tasks that have most recently met a bug.</summary>
    public IReadOnlyList<InternalErrorInfo>? InternalErrors { get; init; }

    /// <summary>The first indexes that have failed, each as <c>TABLE/INDEX</c>.</summary>
    public IReadOnlyList<string>? FailedIndexes { get; init; }

    /// <summary>What it uses outside the cluster, and fails or is slow now.</summary>
    public IReadOnlyList<DependencyInfo>? Dependencies { get; init; }

    /// <summary>The node's replicas of tables without a leader; null if there is no such table.</summary>
    public CopiesInfo? Copies { get; init; }

    /// <summary>Its certificate; null when nothing is encrypted.</summary>
    public CertificateInfo? Certificate { get; init; }

    /// <summary>How many tokens its <c>--admin-token-file</c> has; null without one.</summary>
    public int? AdminTokenCount { get; init; }

    /// <summary><c>token</c> and <c>cert</c>, while that rotation has not ended.</summary>
    public IReadOnlyList<string>? UnfinishedRotations { get; init; }

    /// <summary>The election timeout, in milliseconds.</summary>
    public double ElectionTimeoutMs { get; init; }

    /// <summary>How often it sends a heartbeat when it leads, in milliseconds.</summary>
    public double HeartbeatIntervalMs { get; init; }

    /// <summary>How far its clock may differ from others', in milliseconds.</summary>
    public double MaxClockSkewMs { get; init; }

    /// <summary>How long a revision stays readable, in milliseconds; null for ever.</summary>
    public double? KeepHistoryMs { get; init; }

    /// <summary>How many revisions stay readable; null for all.</summary>
    public long? KeepRevisions { get; init; }

    /// <summary>
    /// Changes when the cluster is restored, recovered or recreated. It is null before the first write.
    /// </summary>
    public string? Incarnation { get; init; }

    /// <summary>The options that should be equal on all voters.</summary>
    public IReadOnlyList<NodeSetting>? Settings { get; init; }

    /// <summary>The options that the node was started with, without secrets.</summary>
    public IReadOnlyDictionary<string, string> Options
    {
        get => field ?? ReadOnlyDictionary<string, string>.Empty;
        init;
    }
}

/// <summary>Recent latencies of an operation, in milliseconds.</summary>
/// <param name="Count">The number of operations since the node started.</param>
/// <param name="P50Ms">The median of the recent samples.</param>
/// <param name="P99Ms">The 99th percentile of the recent samples.</param>
/// <param name="MaxMs">The maximum of the recent samples.</param>
public sealed record LatencyInfo(long Count, double P50Ms, double P99Ms, double MaxMs);

/// <summary>Another node, as a node knows it.</summary>
/// <param name="Id">Its id.</param>
/// <param name="RoundTrip">The heartbeat round-trip time; null if no heartbeats were sent to the node.</param>
public sealed record PeerInfo(string Id, LatencyInfo? RoundTrip)
{
    /// <summary>Why the reporting node can't connect to it; null unless that is known to fail.</summary>
    public string? LinkFailure { get; init; }
}

/// <summary>An option that should be equal on all voters.</summary>
/// <param name="Name">Its name, without the leading dashes.</param>
/// <param name="Value">The value in effect.</param>
/// <param name="MustMatch">Whether a difference changes what the cluster does.</param>
public sealed record NodeSetting(string Name, string Value, bool MustMatch);

/// <summary>How far back a history reaches.</summary>
/// <param name="OldestRevision">The oldest revision that can be read.</param>
/// <param name="Revision">The newest.</param>
/// <param name="OldestAt">When the oldest was made; null when there is none.</param>
public sealed record HistoryInfo(long OldestRevision, long Revision, DateTimeOffset? OldestAt)
{
    /// <summary>How many revisions of that range a restore or a recovery has skipped.</summary>
    public long Skipped { get; init; }
}

/// <summary>A failed check or an unexpected exception that a node has survived.</summary>
/// <param name="Source">The kind of request, or the background task.</param>
/// <param name="Reason">Its last exception. The node's log has the stack.</param>
/// <param name="At">When it last failed.</param>
/// <param name="Count">How often it has failed.</param>
public sealed record InternalErrorInfo(string Source, string Reason, DateTimeOffset At, long Count);

/// <summary>Something outside the cluster that a node can't use now.</summary>
/// <param name="Name">Its kind, such as <c>audit</c>, <c>backup</c>, <c>dns</c>, <c>log</c> or <c>traces</c>.</param>
/// <param name="Problem">What is wrong with it.</param>
public sealed record DependencyInfo(string Name, string Problem);

/// <summary>A certificate.</summary>
/// <param name="Subject">The certificate's subject.</param>
/// <param name="NotBefore">The start of its validity.</param>
/// <param name="NotAfter">The end of its validity.</param>
public sealed record CertificateInfo(string? Subject, DateTimeOffset NotBefore, DateTimeOffset NotAfter)
{
    /// <summary>The earliest end of the certificate and the CAs above it.</summary>
    public DateTimeOffset? ChainNotAfter { get; init; }

    /// <summary>The subject of the certificate with that end.</summary>
    public string? FirstToExpire { get; init; }

    /// <summary>The SHA-256 of the public key of its CA; null if the node does not trust that CA itself.</summary>
    public string? Authority { get; init; }

    /// <summary>The same for each CA that the node trusts.</summary>
    public IReadOnlyList<string>? TrustedAuthorities { get; init; }

    /// <summary>The DNS names and IP addresses that it is for.</summary>
    public IReadOnlyList<string>? Names { get; init; }

    /// <summary>Why the node can't use the TLS files that are on its disk now; null if it can.</summary>
    public string? FilesProblem { get; init; }
}
