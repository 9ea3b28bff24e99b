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
    long Term,
    [Described("The first entry in this node's log; earlier entries were applied and truncated.")] long FirstIndex,
    long LastIndex,
    long CommitIndex,
    long AppliedIndex,
    long Revision,
    [Described("The oldest revision that this node can read.")] long OldestRevision,
    [Described(HexDigits = 32)] string StateHash,
    [Described("The version of the product that this node runs.")] string Version,
    [Described("When its process started.")] DateTimeOffset Started,
    [Described("Its process id, on its own machine.")] int Pid,
    [Described("The newest entry format that the cluster uses: all members can apply it.")] int StateVersion,
    [Described("The newest entry format that this node can apply.")] int OwnStateVersion,
    [Described("Whether this node starts elections automatically.", Words = typeof(FailoverMode))] string Failover,
    [Described("Whether this node avoids leadership, for maintenance.")] bool Drained,
    [Described(
        "Why this node is being rebuilt from the others; absent when it is not. "
            + "Meanwhile it neither votes nor serves reads locally."
    )]
        string? Rebuilding,
    [Described("The number of tables without a leader whose replica here is still being filled.", Minimum = 0)]
        int IncompleteCopies,
    [Described("The log entry that set the current members; 0 for the cluster's initial members.")]
        long ConfigurationIndex,
    DiskBody? Disk,
    [Described("This node's judgement of its own disk.", Words = typeof(DiskHealth))] string DiskHealth,
    [Described("The evidence for a slow or stalled disk; null if it is neither.")]
    [property: JsonIgnore(Condition = Never)]
        string? DiskProblem,
    ClusterMemberBody[] Members,
    BackupBody? Backup,
    LoadBody Load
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
    [Described("The newest entry format that it can apply; null until it has reported that to this node.")]
    [property: JsonIgnore(Condition = Never)]
        int? StateVersion,
    [Described("Its disk space, as last reported; only the leader knows.")] MemberDiskBody? Disk,
    [Described("The trouble that it has reported in the last seconds; `ok` for none.", Words = typeof(DiskHealth))]
        string DiskHealth,
    [Described(
        "A snapshot on its way to this member, or into the queried node when it is this member; absent otherwise."
    )]
        SnapshotBody? Snapshot,
    [Described("Present for a read replica.")] bool? Replica
);

/// <summary>A member's free disk space, and whether its disk is low.</summary>
internal sealed record MemberDiskBody([Described("Its free bytes.", Minimum = 0)] long Free, bool Low);

/// <summary>A snapshot transfer: the log index of the snapshot, and how many of its bytes are transferred.</summary>
internal sealed record SnapshotBody(
    long Index,
    long Bytes,
    long TotalBytes,
    [Described("Whether the member's disk has no space for it. Only that member knows.")] bool LacksRoom
);

[Described("The contents of a node's disk, by kind, in bytes; the sizes are at most 2 s old.", Name = "Disk")]
internal sealed record DiskBody(
    [Described("The node's data folder.")] string Folder,
    [Described("The disk's size.", Minimum = 0)] long Total,
    [Described("The free space.", Minimum = 0)] long Free,
    [Described("The space that is to stay free: --disk-reserve.", Minimum = 0)] long Reserve,
    [Described("The space that must be free beside the reserve, for rewriting files.", Minimum = 0)] long Working,
    [Described(
        "Whether free space fell below reserve plus working, and does not yet exceed that by an eighth of "
            + "the reserve: then only writes that free space are accepted."
    )]
        bool Low,
    [Described("The log, the term and the vote.", Minimum = 0)] long Log,
    [Described("The log's next file, kept ready.", Minimum = 0)] long Spare,
    [Described("The rows with their history.", Minimum = 0)] long Rows,
    [Described("The replica of the tables without a leader, with its log.", Minimum = 0)] long Copies,
    [Described("Snapshots that are being received, and files that only outgoing snapshots still use.", Minimum = 0)]
        long Snapshots,
    [Described("Logs and stores that were set aside as damaged.", Minimum = 0)] long Aside,
    [Described("The subfolder named backups.", Minimum = 0)] long Backups,
    [Described("All else.", Minimum = 0)] long Other
);

[Described("The backups that this node makes by itself; absent when it makes none.", Name = "Backup")]
internal sealed record BackupBody(
    [Described("The folder, or the URL of the bucket.")] string Folder,
    [Described("The newest one; absent while there is none.")] string? File,
    [Described(Values = ["full", "increment"])] string? Kind,
    DateTime? At,
    [Described("The revision that it reaches.")] long? Revision,
    long? Bytes,
    [Described("When the next one is due.")] DateTime? Next,
    [Described("Why the last try failed; null when it did not.")]
    [property: JsonIgnore(Condition = Never)]
        string? Error,
    [Described("Whether the backups are encrypted.")] bool Encrypted,
    [Described("The newest revision that this node's archive restores; absent without `--archive-every`.")]
        long? ArchivedRevision,
    [Described("The age of the last moment at which the archive had everything.")] double? ArchiveLagSeconds,
    [Described("The value of `--archive-every`.")] double? ArchiveEverySeconds,
    BackupUploadBody? Upload,
    [Described("How many tables have no leader; absent for none. Segments lack them, so they are as old as `at`.")]
        int? LeaderlessTables,
    [Described("Why old files were not removed after the last full backup; absent when they were.")]
        string? RemovalError
);

[Described("The full backup or increment that is being written; absent when there is none.", Name = "BackupUpload")]
internal sealed record BackupUploadBody(
    string File,
    [Described("How much is written so far.", Minimum = 0)] long Bytes,
    [Described("An estimate of its length; absent for an increment.", Minimum = 0)] long? ExpectedBytes
);

[Described(
    "The requests for rows that clients sent to this node since its start, and how long "
        + "they lately took. A forwarded request is counted on the node that forwarded it.",
    Name = "Load"
)]
internal sealed record LoadBody(
    [Described("Requests that only read; null when there were none.")]
    [property: JsonIgnore(Condition = Never)]
        LatencyBody? Reads,
    [Described("Requests that write; null when there were none.")]
    [property: JsonIgnore(Condition = Never)]
        LatencyBody? Writes,
    [Described("How many of both returned a status of 500 or more.", Minimum = 0)] long Failed,
    [Described("How long the log's syncs took; null when there were none.")]
    [property: JsonIgnore(Condition = Never)]
        LatencyBody? Syncs
);
