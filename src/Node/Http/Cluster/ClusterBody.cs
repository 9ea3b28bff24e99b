using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace RaftCluster.Node.Http;

// The response of GET /v1/cluster and its parts. [Described] supplies the texts and constraints for OpenAPI. Null
// members are left out of the JSON, except for those with JsonIgnore(Condition = Never). Epoch numbers the cluster's
// histories: it starts at 1, and rises with each restore or recovery. Replicas with the same rows have the same
// StateHash.

[Described("One node's view of the cluster.", Name = "Cluster")]
internal sealed record ClusterBody(
    [Described(HexDigits = 16)] string Id,
    string Name,
    [Described(Minimum = 1)] int Epoch,
    string Node,
    [Described(Words = typeof(Role))] string Role,
    [property: JsonIgnore(Condition = Never)] LeaderBody? Leader,
    [Described("Why this node can't connect to the leader although it receives its messages; null when it can.")]
    [property: JsonIgnore(Condition = Never)]
        string? LeaderUnreachable,
    [Described("Why an unconfirmed address leaves this node without a leader, and the remedy; otherwise absent.")]
        string? AddressProblem,
    long Term,
    [Described("The first entry in this node's log; earlier entries were applied and truncated.")] long FirstIndex,
    long LastIndex,
    long CommitIndex,
    long AppliedIndex,
    long Revision,
    [Described("The oldest revision that this node can read.")] long OldestRevision,
    [Described(HexDigits = 32)] string StateHash,
    [Described("The version of the product that this node runs.")] string Version,
    [Described("When the node's process started.")] DateTimeOffset Started,
    [Described("The node's process id on its host.")] int Pid,
    [Described("The entry format that the cluster uses.")] int StateVersion,
    [Described("The newest entry format that this node can apply.")] int OwnStateVersion,
    [Described("Whether this node starts elections automatically.", Words = typeof(FailoverMode))] string Failover,
    [Described("Whether this node avoids leadership, for maintenance.")] bool Drained,
    [Described(
        "Why this node is being rebuilt from the others; absent when it is not. "
            + "Meanwhile it neither votes nor serves reads locally."
    )]
        string? Rebuilding,
    [Described("The number of leaderless tables whose replica on this node is still being filled.", Minimum = 0)]
        int IncompleteCopies,
    [Described("The log entry that set the current members; 0 for the cluster's initial members.")]
        long ConfigurationIndex,
    DiskBody? Disk,
    [Described("The health of this node's disk, as the node itself measures it.", Words = typeof(DiskHealth))]
        string DiskHealth,
    [Described("The evidence for a slow or stalled disk; null if it is neither.")]
    [property: JsonIgnore(Condition = Never)]
        string? DiskProblem,
    ClusterMemberBody[] Members,
    BackupBody? Backup,
    LoadBody Load,
    [Described("Present while the node is shutting down.")] bool? Stopping,
    [Described("The node's option --zone; absent if it is not set.")] string? Zone,
    [Described("The members whose peer port this node can't connect to; absent if there are none.")]
        string[]? BrokenLinks,
    CopyStateBody? Copy
);

[Described("The state of this node's replica of the leaderless tables; absent until it has one.", Name = "CopyState")]
internal sealed record CopyStateBody(
    [Described("The replica's id, which changes when it may have lost rows.", HexDigits = 16)] string Disk,
    [Described(
        "The unsharded tables that it has not been filled with since it lost rows or was a learner.",
        Minimum = 0
    )]
        int Unfilled,
    [Described("Whether it may have the only copy of a write, which it has yet to send to other replicas.")]
        bool Undelivered
);

/// <summary>
/// A member as the responding node sees it. <c>MatchIndex</c> is the last log entry that the member is known to have,
/// <c>Lag</c> how many it lacks, and <c>LastContactMs</c> the time since it last responded. They are null if unknown.
/// </summary>
[Described(Name = "Member")]
internal sealed record ClusterMemberBody(
    string Id,
    [Described(Words = typeof(MemberRole))] string Role,
    [Described(IsUrl = true)] string Url,
    string Peer,
    [property: JsonIgnore(Condition = Never)] long? MatchIndex,
    [property: JsonIgnore(Condition = Never)] long? Lag,
    [property: JsonIgnore(Condition = Never)] long? LastContactMs,
    [Described(
        "The newest log entry format that the member can apply; null until the member has reported it to this node."
    )]
    [property: JsonIgnore(Condition = Never)]
        int? StateVersion,
    [Described("The member's disk space, as last reported. Only the leader returns this field.")] MemberDiskBody? Disk,
    [Described(
        "The disk problem that the member has reported in the last few seconds, or `ok`.",
        Words = typeof(DiskHealth)
    )]
        string DiskHealth,
    [Described(
        "The snapshot that is being sent to this member, or that the queried node "
            + "is receiving if it is this member; absent otherwise."
    )]
        SnapshotBody? Snapshot,
    [Described("Present for a read replica.")] bool? Replica,
    [Described("Whether commits would not have to wait for the member. Only the leader returns this field.")]
        bool? CaughtUp
);

/// <summary>A member's free disk space, and whether its disk is low.</summary>
internal sealed record MemberDiskBody([Described("The free disk space, in bytes.", Minimum = 0)] long Free, bool Low);

/// <summary>A snapshot transfer: the log index of the snapshot, and how many of its bytes are transferred.</summary>
internal sealed record SnapshotBody(
    long Index,
    long Bytes,
    long TotalBytes,
    [Described("Whether the member's disk has too little free space for the snapshot. Only that member reports this.")]
        bool LacksRoom
);

[Described("The contents of a node's disk, by kind, in bytes; the sizes are at most 2 s old.", Name = "Disk")]
internal sealed record DiskBody(
    [Described("The node's data directory.")] string Folder,
    [Described("The disk's size.", Minimum = 0)] long Total,
    [Described("The free space.", Minimum = 0)] long Free,
    [Described("The space that must stay free, as set by --disk-reserve.", Minimum = 0)] long Reserve,
    [Described("The space that must be free in addition to the reserve, for rewriting files.", Minimum = 0)]
        long Working,
    [Described(
        "Whether the disk is low on space, so that only writes that free space are "
            + "accepted. It becomes true when free falls below reserve plus working, and false "
            + "when free exceeds that sum by an eighth of the reserve."
    )]
        bool Low,
    [Described("The size of the Raft log, including the stored term and vote.", Minimum = 0)] long Log,
    [Described("The size of the preallocated next file of the Raft log.", Minimum = 0)] long Spare,
    [Described("The size of the rows, including their old revisions.", Minimum = 0)] long Rows,
    [Described("The size of this node's replica of the leaderless tables, including its log.", Minimum = 0)]
        long Copies,
    [Described("Snapshots that are being received, and files that only outgoing snapshots still use.", Minimum = 0)]
        long Snapshots,
    [Described("The size of the logs and stores that were quarantined as corrupt.", Minimum = 0)] long Aside,
    [Described("The size of the subdirectory named backups.", Minimum = 0)] long Backups,
    [Described("The size of all other files.", Minimum = 0)] long Other
);

[Described("The status of this node's scheduled backups; absent if it makes none.", Name = "Backup")]
internal sealed record BackupBody(
    [Described("The backup directory, or the URL of the bucket.")] string Folder,
    [Described("The newest backup file; absent while there is none.")] string? File,
    [Described(Values = ["full", "increment"])] string? Kind,
    DateTime? At,
    [Described("The last revision that the newest backup contains.")] long? Revision,
    long? Bytes,
    [Described("When the next backup is due.")] DateTime? Next,
    [Described("Why the last backup attempt failed; null if it did not fail.")]
    [property: JsonIgnore(Condition = Never)]
        string? Error,
    [Described("Whether the backups are encrypted.")] bool Encrypted,
    [Described("The newest revision that this node's archive restores; absent without `--archive-every`.")]
        long? ArchivedRevision,
    [Described("The seconds since the archive was last fully up to date.")] double? ArchiveLagSeconds,
    [Described("The value of `--archive-every`.")] double? ArchiveEverySeconds,
    BackupUploadBody? Upload,
    [Described(
        "The number of leaderless tables; absent if there are none. Archive segments do not "
            + "contain these tables, so they can be restored only as of `at`."
    )]
        int? LeaderlessTables,
    [Described("Why old files were not removed after the last full backup; absent when they were.")]
        string? RemovalError
);

[Described("The full or incremental backup that is being written; absent when there is none.", Name = "BackupUpload")]
internal sealed record BackupUploadBody(
    string File,
    [Described("The bytes written so far.", Minimum = 0)] long Bytes,
    [Described("The estimated size of the backup; absent for an incremental backup.", Minimum = 0)] long? ExpectedBytes
);

[Described(
    "The requests for rows that clients sent to this node since its start, and their recent "
        + "latency. A forwarded request is counted on the node that forwarded it.",
    Name = "Load"
)]
internal sealed record LoadBody(
    [Described("Requests that only read; null when there were none.")]
    [property: JsonIgnore(Condition = Never)]
        LatencyBody? Reads,
    [Described("Requests that write; null when there were none.")]
    [property: JsonIgnore(Condition = Never)]
        LatencyBody? Writes,
    [Described("How many reads and writes returned a status of 500 or more.", Minimum = 0)] long Failed,
    [Described("The latency of Raft log fsyncs; null if there were none.")]
    [property: JsonIgnore(Condition = Never)]
        LatencyBody? Syncs
);
