using System.Collections.Immutable;
using System.Net;
using RaftCluster.Shared;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// The settings of consensus. The timeouts apply to this node only, but should be the same on every node.
/// </summary>
public sealed record ConsensusOptions
{
    public required Member Self { get; init; }

    /// <summary>
    /// The initial members of the cluster. The current members are in the log and in the data folder.
    /// </summary>
    public required ImmutableArray<Member> Members { get; init; }

    /// <summary>The cluster's id. A node with another one is rejected when it connects.</summary>
    public required ulong ClusterId { get; init; }

    /// <summary>
    /// The address at which this node reaches a member: its peer address, unless there is a proxy in between.
    /// </summary>
    internal Func<Member, PeerAddress> Route { get; init; } = static member => member.Peer;

    /// <summary>What this node requires of its clients.</summary>
    internal ClientAuthentication Authentication { get; init; }

    /// <summary>Called when this node has no data yet, and rejects a member that requires more of clients.</summary>
    internal Action<string, ClientAuthentication>? OnStricterMember { get; init; }

    /// <summary>The members as the operator has specified them for this start.</summary>
    internal ImmutableArray<Member> SpecifiedAddresses { get; init; } = [];

    /// <summary>Those of them that the operator has changed since this node last had a leader.</summary>
    internal ImmutableArray<Member> EditedMembers { get; init; } = [];

    /// <summary>Asks each node at <c>--join</c> which member of this cluster it is; null if it does not say.</summary>
    internal Func<IEnumerable<Task<Member?>>> IdentifyAtJoin { get; init; } = static () => [];

    internal Func<string, Task<IPAddress[]>> Resolve { get; init; } =
        static host => HostResolver.Members.ResolveAsync(host, CancellationToken.None);

    /// <summary>Connects to a peer address in place of a socket; null except in a simulation.</summary>
    internal Func<PeerAddress, CancellationToken, Task<IPeerSocket>>? SimulatedNetwork { get; init; }

    /// <summary>Secures the connections between nodes; null for clear text.</summary>
    internal IPeerProtection? Protection { get; init; }

    /// <summary>
    /// How long a follower waits for a leader's heartbeat before it stands for election, or agrees that another one
    /// does. Shorter: a shorter gap after a machine is lost. Longer: fewer elections on a slow machine.
    /// </summary>
    public TimeSpan ElectionTimeout { get; init; } = TimeSpan.FromMilliseconds(500);

    /// <summary>How often an idle leader sends a heartbeat: well below <see cref="ElectionTimeout"/>.</summary>
    public TimeSpan HeartbeatInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>How long a learner must have been caught up before it is promoted automatically.</summary>
    public TimeSpan PromotionAfter { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>How long a voter may be unreachable before a spare learner replaces it; null for never.</summary>
    public TimeSpan? ReplaceDeadVotersAfter { get; init; }

    /// <summary>Called on the leader after each step of such a replacement. It must not block.</summary>
    internal Action<ReplacementStep>? OnReplacement { get; init; }

    /// <summary>How long a read replica may be silent before the leader removes it.</summary>
    public TimeSpan ForgetReplicasAfter { get; init; } = TimeSpan.FromMinutes(10);

    /// <summary>How long an outdated copy at a new address waits for its original, which may be rebooting.</summary>
    internal TimeSpan WaitForOriginal { get; init; } = TimeSpan.FromMinutes(1);

    /// <summary>How long a voter of higher priority must be healthy before the leader hands over to it.</summary>
    public TimeSpan HandOverAfter { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long a sync may take while a majority's disks work, before this node counts as stalled. By default the
    /// others have elected a leader by then.
    /// </summary>
    internal TimeSpan StallAfter
    {
        get => field > TimeSpan.Zero ? field : TimeSpan.FromSeconds(Math.Max(1, ElectionTimeout.TotalSeconds * 1.5));
        init;
    }

    /// <summary>Called with true when work begins to wait for the disk, and with false when that ends.</summary>
    public Action<bool>? OnDiskWait { get; init; }

    /// <summary>
    /// The newest entry format that this node can apply, as it reports to the others. A test lowers it to stand for
    /// another release.
    /// </summary>
    internal int StateVersion { get; init; } = EntryCodec.Format;

    /// <summary>The state version of a cluster that has never raised it.</summary>
    public const int FirstVersion = 2;

    /// <summary>A test replaces <see cref="FirstVersion"/> with this, so that its log needs no raise.</summary>
    internal int FirstStateVersion { get; init; } = FirstVersion;

    /// <summary>Who decides that this node stands for election.</summary>
    public FailoverMode Failover { get; init; }

    /// <summary>
    /// Encodes what each leader appends before its first write, from the state version and the entry's time; null for
    /// nothing. All entries of earlier terms are applied by then.
    /// </summary>
    public Func<int, long, byte[]>? FirstTransaction { get; init; }

    public TimeSpan MaximumClockSkew { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>The maximum bytes of proposals that may wait for the log; more are rejected as overloaded.</summary>
    public int MaximumPendingBytes { get; init; } = 64 << 20;

    /// <summary>
    /// The maximum bytes of transactions in one log entry (a single larger transaction gets an entry of its own).
    /// </summary>
    public int MaximumBatchBytes { get; init; } = 1 << 20;

    /// <summary>
    /// The maximum number of entries that a leader has proposed and not applied yet. Proposals that arrive meanwhile
    /// share the next entry. Where commits take long, <see cref="Pacing.IsEntryDue"/> allows more.
    /// </summary>
    public int MaximumBatchesInFlight { get; init; } = 1;

    /// <summary>
    /// The maximum bytes of entries in one request to a follower.
    /// </summary>
    public int MaximumChunkBytes { get; init; } = 1 << 20;

    /// <summary>How many bytes the log may grow before a snapshot is taken and the log is compacted.</summary>
    public long SnapshotBytes { get; init; } = 128 << 20;

    /// <summary>
    /// The size of the log's segment files: small enough that deleting whole files can follow
    /// <see cref="SnapshotBytes"/>.
    /// </summary>
    public int SegmentBytes => (int)Math.Clamp(SnapshotBytes / 4, 1 << 20, 64 << 20);

    /// <summary>How long after a snapshot the next one is taken, when anything was applied since.</summary>
    public TimeSpan SnapshotInterval { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The longest pause between two passes that check all files; null for no passes.</summary>
    public TimeSpan? ScrubInterval { get; init; }

    /// <summary>
    /// The bytes of log that are retained before a snapshot. A follower that lacks no more than that catches up from
    /// the log.
    /// </summary>
    public long RetainedLogBytes { get; init; } = 64 << 20;

    /// <summary>
    /// The free space on this node's disk, which is reported to leaders; null when it is not monitored.
    /// </summary>
    public Func<DiskSpace>? DiskSpace { get; init; }

    /// <summary>
    /// Measures the free space immediately, before a large entry; null when <see cref="DiskSpace"/> is always current.
    /// </summary>
    public Func<DiskSpace>? DiskSpaceNow { get; init; }

    /// <summary>Whether this node's disk is low, in which case the log is compacted sooner.</summary>
    public bool IsLow => DiskSpace is { } space && space().IsLow;

    /// <summary>The maximum rate at which this node sends snapshots, to all other nodes together.</summary>
    public int SnapshotBytesPerSecond { get; init; } = 32 << 20;

    /// <summary>
    /// The burst size: this many bytes of snapshots are sent unthrottled, at first and after an idle period, so that a
    /// small store is not delayed.
    /// </summary>
    public int SnapshotBurstBytes { get; init; } = 64 << 20;

    public ConsensusMeasures Measures { get; init; } = new();

    /// <summary>The newest entry format that may be proposed under a configuration.</summary>
    internal int StateVersionOf(ClusterConfiguration configuration) =>
        Math.Max(configuration.StateVersion, FirstStateVersion);
}
