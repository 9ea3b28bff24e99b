using System.Collections.Immutable;
using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Consensus;

public enum Role : byte
{
    Follower = 0,

    Candidate = 1,

    Leader = 2,

    /// <summary>Replicates the log and has no vote.</summary>
    Learner = 3,
}

/// <summary>A node's judgement of its own disk.</summary>
public enum DiskHealth : byte
{
    /// <summary>It keeps up with the other nodes' disks.</summary>
    Ok = 0,

    /// <summary>Its syncs stay much slower than a majority's. The node works, but should not lead.</summary>
    Slow = 1,

    /// <summary>A write does not end, so the node does not work.</summary>
    Stalled = 2,
}

/// <summary>A node of the cluster, as configured.</summary>
/// <param name="Id">Its name: 1 to 64 letters, digits, <c>-</c>, <c>_</c> or <c>.</c>.</param>
/// <param name="Url">The base URL of its HTTP API, without a slash at the end.</param>
/// <param name="Peer">The host and port on which it speaks to the other nodes.</param>
public sealed record Member(string Id, Uri Url, PeerAddress Peer);

/// <summary>What this node knows of a member.</summary>
/// <param name="MatchIndex">
/// The last index known to be on its disk; null when this node can't know (it does not lead).
/// </param>
/// <param name="LastContact">
/// The time since it last responded to this node (on a follower, since the leader's last message); null for never.
/// </param>
/// <param name="Snapshot">
/// How far a snapshot has come that is being sent to it, or is being received when it is this node; null for none.
/// </param>
public sealed record MemberStatus(
    ConfiguredMember Configured,
    long? MatchIndex,
    TimeSpan? LastContact,
    SnapshotProgress? Snapshot = null
)
{
    public Member Member => Configured.Member;

    /// <summary>The free disk space that it reported last; null when this node does not lead.</summary>
    public PeerDiskSpace? DiskSpace { get; init; }

    /// <summary>
    /// Whether it needs no snapshot and lacks so little that commits would not wait for it; null when this node does
    /// not lead.
    /// </summary>
    public bool? HasCaughtUp { get; init; }

    /// <summary>The member from which a read replica gets the log. Only the leader knows.</summary>
    public string? FedBy { get; init; }

    /// <summary>The trouble that it has reported in the last seconds; <c>Ok</c> for none.</summary>
    public DiskHealth DiskHealth { get; init; }

    /// <summary>
    /// The newest entry format that it can apply, as it reported last; null if it has not reported one.
    /// </summary>
    public int? StateVersion { get; init; }

    /// <summary>The recent round-trip times of its heartbeats; null for this node itself.</summary>
    public LatencyWindow? RoundTrips { get; init; }

    /// <summary>Why this node can't connect to its peer port; null unless that is known to fail.</summary>
    public string? LinkFailure { get; init; }
}

/// <summary>The progress of a snapshot transfer.</summary>
/// <param name="Index">The index of the last entry that the snapshot includes.</param>
/// <param name="Sent">The bytes that the receiver has.</param>
/// <param name="Total">The bytes of all its files.</param>
public sealed record SnapshotProgress(long Index, long Sent, long Total)
{
    /// <summary>
    /// Whether the receiver had too little free disk space at the last attempt. Only the receiver knows.
    /// </summary>
    public bool LacksSpace { get; init; }
}

/// <summary>The free disk space that another node reports in each response to its leader.</summary>
/// <param name="IsLow">Whether that is less than its reserve.</param>
public sealed record PeerDiskSpace(long Free, bool IsLow);

/// <summary>The leader as this node sees it. Every response carries this information.</summary>
/// <param name="IsRebuilding">
/// Whether the node has lost its data or has just joined, and has not caught up. It then can't serve reads locally.
/// </param>
public sealed record LeadershipInfo(Role Role, Member? Leader, long Term, bool IsRebuilding = false);

/// <summary>This node's view of the cluster.</summary>
/// <param name="AppliedIndex">The last index applied: at most <paramref name="CommitIndex"/>.</param>
/// <param name="Members">All members, this node among them.</param>
public sealed record ConsensusStatus(
    Member Self,
    Role Role,
    Member? Leader,
    long Term,
    long LastIndex,
    long CommitIndex,
    long AppliedIndex,
    ImmutableArray<MemberStatus> Members
)
{
    /// <summary>The index of the entry with the current configuration; 0 for the initial configuration.</summary>
    public long Configuration { get; init; }

    /// <summary>That entry's term.</summary>
    public long ConfigurationTerm { get; init; }

    public bool IsConfigurationCommitted { get; init; } = true;

    /// <summary>
    /// A random number that tells this cluster from one that was recreated with the same id; 0 for none. See
    /// <see cref="ClusterConfiguration.Nonce"/>.
    /// </summary>
    public ulong Nonce { get; init; }

    /// <summary>The first index of its log. Earlier entries are reflected only in the rows.</summary>
    public long FirstIndex { get; init; } = 1;

    /// <summary>The time of its history's first write, in µs since 1970; 0 if it knows none.</summary>
    public long FirstWriteTime { get; init; }

    /// <summary>The newest entry format that is proposed.</summary>
    public int StateVersion { get; init; }

    /// <summary>The newest entry format that this node can apply.</summary>
    public int LocalStateVersion { get; init; }

    /// <summary>Whether it stands for election by itself, or only when an operator requests it.</summary>
    public FailoverMode Failover { get; init; }

    /// <summary>Whether it leaves leading to the others, for maintenance.</summary>
    public bool IsDrained { get; init; }

    /// <summary>
    /// Whether its folder was empty when it was first started, and it has not caught up with the others since: it gives
    /// no vote yet.
    /// </summary>
    public bool IsNew { get; init; }

    /// <summary>Why it is being rebuilt from the other nodes; null when it is not.</summary>
    public string? RebuildReason { get; init; }

    /// <summary>
    /// Why the node does not vote yet: it is being rebuilt, or it is a voter that joined a running cluster with an
    /// empty folder. Null if neither applies.
    /// </summary>
    public string? Rebuilding =>
        RebuildReason ?? (IsNew && HasBegun && Role != Role.Learner ? "its data directory was empty" : null);

    /// <summary>
    /// Why this follower can't connect to the leader, although it receives its messages; null when it can.
    /// </summary>
    public string? LeaderUnreachable { get; init; }

    /// <summary>
    /// Why an unconfirmed address leaves this node without a leader, and the remedy; null if it does not.
    /// </summary>
    public string? AddressProblem { get; init; }

    public DiskHealth DiskHealth { get; init; }

    /// <summary>The evidence for a slow or stalled disk, for operators; null if the disk is neither.</summary>
    public string? DiskProblem { get; init; }

    // Whether the cluster is known to be running. At a cluster's first start, an empty folder is normal.
    private bool HasBegun => LastIndex > 0 || Leader is not null;
}
