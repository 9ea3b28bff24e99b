using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>One node's view of the cluster: <c>GET /v1/cluster</c>.</summary>
public sealed record ClusterStatus
{
    /// <summary>The cluster's id.</summary>
    public string? Id { get; init; }

    /// <summary>
    /// The cluster's epoch, which changes when the cluster is restored from a backup. Null if the node did not report
    /// it.
    /// </summary>
    public System.Text.Json.JsonElement? Epoch { get; init; }

    /// <summary>The node whose view this is.</summary>
    public required string Node { get; init; }

    /// <summary><c>leader</c>, <c>follower</c>, <c>candidate</c> or <c>learner</c>.</summary>
    public required string Role { get; init; }

    /// <summary>The leader, as far as this node knows.</summary>
    public LeaderInfo? Leader { get; init; }

    /// <summary>The node's current Raft term.</summary>
    public long Term { get; init; }

    /// <summary>The last index of its log.</summary>
    public long LastIndex { get; init; }

    /// <summary>The last index it knows to be committed.</summary>
    public long CommitIndex { get; init; }

    /// <summary>The last index it applied.</summary>
    public long AppliedIndex { get; init; }

    /// <summary>The node's current revision.</summary>
    public long Revision { get; init; }

    /// <summary>The running hash over what it applied: equal on all nodes at equal revisions.</summary>
    public string? StateHash { get; init; }

    /// <summary>
    /// Why this node can't connect to the leader although it receives the leader's messages; null if it can.
    /// </summary>
    public string? LeaderUnreachable { get; init; }

    /// <summary>
    /// Why an unconfirmed address leaves this node without a leader, and the remedy; null if it does not.
    /// </summary>
    public string? AddressProblem { get; init; }

    /// <summary>Why this node is being rebuilt from the others; null when it is not.</summary>
    public string? Rebuilding { get; init; }

    /// <summary>
    /// The number of tables without a leader whose replica on this node is still being filled by the others.
    /// </summary>
    public int IncompleteCopies { get; init; }

    /// <summary>Whether this node is drained, that is, kept from leading for maintenance.</summary>
    public bool Drained { get; init; }

    /// <summary>The node's disk usage and free space; null if not reported.</summary>
    public DiskInfo? Disk { get; init; }

    /// <summary>
    /// The node's judgement of its own disk: <c>ok</c>, <c>slow</c> or <c>stalled</c>; null if not reported.
    /// </summary>
    public string? DiskHealth { get; init; }

    /// <summary>The evidence for a slow or stalled disk; null if it is neither.</summary>
    public string? DiskProblem { get; init; }

    /// <summary>The status of the node's scheduled backups; null if it makes none.</summary>
    public BackupStatus? Backup { get; init; }

    /// <summary>The version of the product that the node runs.</summary>
    public string? Version { get; init; }

    /// <summary>When its process started.</summary>
    public DateTimeOffset? Started { get; init; }

    /// <summary>Its process id, on its own machine.</summary>
    public int? Pid { get; init; }

    /// <summary>
    /// The cluster's state version: the newest format of log entries that may be proposed. All members can apply it.
    /// </summary>
    public int? StateVersion { get; init; }

    /// <summary>The newest state version that this node can apply.</summary>
    public int? OwnStateVersion { get; init; }

    /// <summary>All members.</summary>
    public IReadOnlyList<MemberInfo> Members
    {
        // The field is null if the JSON that this was read from lacks the member.
        get => field ?? [];
        init;
    }
}

/// <summary>The status of a node's scheduled backups.</summary>
/// <param name="Folder">The folder on the node's machine, or the URL of the bucket.</param>
/// <param name="File">The newest backup file; null if there is none yet.</param>
/// <param name="Kind"><c>full</c> or <c>increment</c>.</param>
/// <param name="At">When it was made.</param>
/// <param name="Revision">The revision that it reaches.</param>
/// <param name="Bytes">Its length.</param>
/// <param name="Next">When the next one is due.</param>
/// <param name="Error">Why the last attempt failed; null if it succeeded.</param>
public sealed record BackupStatus(
    string Folder,
    string? File,
    string? Kind,
    DateTimeOffset? At,
    long? Revision,
    long? Bytes,
    DateTimeOffset? Next,
    string? Error
)
{
    /// <summary>Whether the node encrypts its backups.</summary>
    public bool Encrypted { get; init; }

    /// <summary>The newest revision that the node's archive restores; null if it has none.</summary>
    public long? ArchivedRevision { get; init; }

    /// <summary>The age of the last moment at which the archive had everything; null without an archive.</summary>
    public double? ArchiveLagSeconds { get; init; }

    /// <summary>How often the node archives new revisions; null without an archive.</summary>
    public double? ArchiveEverySeconds { get; init; }

    /// <summary>The full backup or increment that is being written; null if there is none.</summary>
    public BackupUpload? Upload { get; init; }

    /// <summary>
    /// How many tables have no leader; null for none. The archive has them only as they were at <see cref="At"/>.
    /// </summary>
    public int? LeaderlessTables { get; init; }

    /// <summary>Why old files were not removed after the last full backup; null if they were.</summary>
    public string? RemovalError { get; init; }
}

/// <summary>The progress of a scheduled backup.</summary>
/// <param name="File">Its name.</param>
/// <param name="Bytes">How much is written so far.</param>
/// <param name="ExpectedBytes">An estimate of its length; null for an increment.</param>
public sealed record BackupUpload(string File, long Bytes, long? ExpectedBytes = null);

/// <summary>The id and address of a cluster's leader.</summary>
/// <param name="Id">Its id.</param>
/// <param name="Url">The base URL of its HTTP API.</param>
public sealed record LeaderInfo(string Id, Uri? Url);

/// <summary>What a node knows of a member.</summary>
public sealed record MemberInfo
{
    /// <summary>Its id.</summary>
    public required string Id { get; init; }

    /// <summary><c>voter</c> or <c>learner</c>.</summary>
    public string? Role { get; init; }

    /// <inheritdoc cref="ListedMember.Replica"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Replica { get; init; }

    /// <summary>The base URL of its HTTP API.</summary>
    public Uri? Url { get; init; }

    /// <summary>The address on which it speaks to the other nodes.</summary>
    public string? Peer { get; init; }

    /// <summary>
    /// The last log index known to be on the member's disk; null if the responding node does not know.
    /// </summary>
    public long? MatchIndex { get; init; }

    /// <summary>The number of entries that the member is behind; null if the responding node does not know.</summary>
    public long? Lag { get; init; }

    /// <summary>The milliseconds since the last contact with the member.</summary>
    public double? LastContactMs { get; init; }

    /// <summary>
    /// <c>slow</c> or <c>stalled</c> if the member has said so of its disk in the last seconds, and otherwise
    /// <c>ok</c>; null if not reported.
    /// </summary>
    public string? DiskHealth { get; init; }

    /// <summary>The newest state version that the member can apply; null if it has not reported one.</summary>
    public int? StateVersion { get; init; }

    /// <summary>The snapshot that is being sent to the member; null for none.</summary>
    public SnapshotInfo? Snapshot { get; init; }
}

/// <summary>A node's disk usage by category, in bytes.</summary>
public sealed record DiskInfo
{
    /// <summary>The node's data folder.</summary>
    public string? Folder { get; init; }

    /// <summary>The disk's size.</summary>
    public long Total { get; init; }

    /// <summary>The free space.</summary>
    public long Free { get; init; }

    /// <summary>The space that must stay free: <c>--disk-reserve</c>.</summary>
    public long Reserve { get; init; }

    /// <summary>The working space needed for rewriting files, in addition to the reserve.</summary>
    public long Working { get; init; }

    /// <summary>
    /// Whether the free space is below the reserve plus the working space. The node then accepts only writes that free
    /// space.
    /// </summary>
    public bool Low { get; init; }

    /// <summary>The log.</summary>
    public long Log { get; init; }

    /// <summary>The preallocated next log file.</summary>
    public long Spare { get; init; }

    /// <summary>The rows with their history.</summary>
    public long Rows { get; init; }

    /// <summary>The replicas of tables without a leader, with their log.</summary>
    public long Copies { get; init; }

    /// <summary>Snapshots that are being received or sent, beyond what they share with the rows.</summary>
    public long Snapshots { get; init; }

    /// <summary>Logs and replicas that were set aside (renamed and kept) because they were damaged.</summary>
    public long Aside { get; init; }

    /// <summary>The folder <c>backups</c>.</summary>
    public long Backups { get; init; }

    /// <summary>All else.</summary>
    public long Other { get; init; }
}

/// <summary>The progress of a snapshot transfer.</summary>
/// <param name="Index">The index of the last log entry that the snapshot covers.</param>
/// <param name="Bytes">How many bytes have arrived.</param>
/// <param name="TotalBytes">The snapshot's total size.</param>
public sealed record SnapshotInfo(long Index, long Bytes, long TotalBytes)
{
    /// <summary>Whether the member lacks the free space for the snapshot. Only that member reports this.</summary>
    public bool LacksRoom { get; init; }
}

/// <summary>Whether one node is ready to serve: <c>GET /readyz</c>.</summary>
/// <param name="Endpoint">The node that was asked.</param>
/// <param name="Ready">Whether it serves.</param>
/// <param name="Report">The node's report, with one line per check.</param>
public sealed record NodeHealth(Uri Endpoint, bool Ready, string Report);
