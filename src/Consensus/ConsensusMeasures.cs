using RaftCluster.Node.Consensus.Telemetry;

namespace RaftCluster.Node.Consensus;

/// <summary>
/// The counters and latency callbacks of consensus, from which the node makes its metrics. Counting costs one addition,
/// and no callback runs more than once per entry.
/// </summary>
public sealed class ConsensusMeasures
{
    /// <summary>Called on a leader with the time from an entry's append to its commit.</summary>
    public Action<TimeSpan>? CommitTook { get; init; }

    /// <summary>Called with the time that an entry took to apply.</summary>
    public Action<TimeSpan>? ApplyTook { get; init; }

    /// <summary>Given a member's id, creates the callback for the round-trip times of its heartbeats.</summary>
    public Func<string, Action<TimeSpan>>? RoundTripsOf { get; init; }

    /// <summary>Called with the time from the start of a snapshot to its installation by the receiver.</summary>
    public Action<TimeSpan>? SnapshotTook { get; init; }

    /// <summary>Proposals by how they ended, in the order of <see cref="ProposalEnd"/>.</summary>
    public IReadOnlyList<Tally> Proposals { get; } = [.. Enum.GetValues<ProposalEnd>().Select(_ => new Tally())];

    /// <summary>When scrubbing last found all files sound, in milliseconds since 1970; 0 if it has not yet.</summary>
    public long ScrubbedAt { get; internal set; }

    /// <summary>The corruption that scrubbing or a snapshot has found, or <see cref="LostLog"/>; null for none.</summary>
    public string? Damage
    {
        get => field ?? LostLog;
        internal set;
    }

    /// <summary>Why the only voter rejects writes, if its rows are corrupt; otherwise null.</summary>
    internal string? CorruptOnlyRows { get; set; }

    /// <summary>The same for its replica of the leaderless tables.</summary>
    internal string? CorruptOnlyReplica { get; set; }

    /// <inheritdoc cref="IConsensus.IsExpiryBlocked"/>
    internal bool IsExpiryBlocked
    {
        get => field && CorruptOnlyRows is not null;
        set;
    }

    /// <summary>Describes the recent loss of a log segment in use, or a failed repair; null for none.</summary>
    internal string? LostLog { get; set; }

    /// <summary>The members for which this leader has stopped holding its log, until they catch up.</summary>
    public IReadOnlyList<string> TooSlowMembers { get; internal set; } = [];

    /// <summary>How often the leader changed, as this node saw it.</summary>
    public Tally LeaderChanges { get; } = new();

    public Tally Elections { get; } = new();

    public Tally VotersReplaced { get; } = new();

    /// <summary>How often this node flushed its rows and compacted its log.</summary>
    public Tally SnapshotsTaken { get; } = new();

    /// <summary>Snapshots that another node has installed from here.</summary>
    public Tally SnapshotsSent { get; } = new();

    /// <summary>Snapshot transfers to another node that were interrupted. Each resumes where it stopped.</summary>
    public Tally SnapshotsInterrupted { get; } = new();

    public Tally SnapshotBytesSent { get; } = new();

    public Tally SnapshotsInstalled { get; } = new();

    /// <summary>Snapshots that were received completely and failed verification.</summary>
    public Tally SnapshotsInvalid { get; } = new();

    /// <summary>How often the state hash was compared with the leader's at the same entry, and was the same.</summary>
    public Tally StatesCompared { get; } = new();

    internal void RecordOutcome(Proposal response) => Proposals[(int)EndOf(response)].Add();

    private static ProposalEnd EndOf(Proposal response) =>
        response switch
        {
            Proposal.Done => ProposalEnd.Done,
            Proposal.Accepted => ProposalEnd.Accepted,
            Proposal.NotLeader => ProposalEnd.NotLeader,
            Proposal.Overloaded => ProposalEnd.Overloaded,
            Proposal.TooNew => ProposalEnd.TooNew,
            Proposal.Unknown => ProposalEnd.Unknown,
            Proposal.NoSpace => ProposalEnd.NoRoom,
            _ => throw new StateMachine.InvariantException($"unknown outcome of a proposal: {response}"),
        };
}

/// <summary>The outcome of a proposal. The values mirror the cases of <see cref="Proposal"/>.</summary>
public enum ProposalEnd
{
    /// <summary>Committed and applied.</summary>
    Done,

    /// <summary>On the leader's disk, and acknowledged before it was committed.</summary>
    Accepted,

    NotLeader,

    /// <summary>Rejected: too many proposals were waiting.</summary>
    Overloaded,

    /// <summary>Rejected: not all members can apply it yet.</summary>
    TooNew,

    Unknown,

    /// <summary>Rejected: a disk had too little free space.</summary>
    NoRoom,
}

/// <summary>
/// The gauges of consensus at one moment, for metrics. They complement <see cref="ConsensusStatus"/>.
/// </summary>
public sealed record ConsensusFigures
{
    public static ConsensusFigures None { get; } = new();

    /// <summary>The last index that is on this node's disk.</summary>
    public long SyncedIndex { get; init; }

    /// <summary>What the log's records take on the disk, in bytes.</summary>
    public long LogBytes { get; init; }

    /// <summary>Proposals that are not in an entry yet.</summary>
    public int ProposalsWaiting { get; init; }

    public long BytesWaiting { get; init; }

    /// <summary>On a leader, how far the others are behind; otherwise empty.</summary>
    public IReadOnlyList<FollowerLag> Lags { get; init; } = [];

    /// <summary>On a leader, the number of voters in contact with it, including itself; otherwise null.</summary>
    public int? VotersInContact { get; init; }

    /// <summary>
    /// The index of the newest entry for which all nodes report their state hash: a multiple of
    /// <see cref="StateCheckEvery"/>; 0 for none yet.
    /// </summary>
    public long StateCheckIndex { get; init; }

    /// <summary>The upper 48 bits of the state hash after that entry.</summary>
    public long StateCheckHash { get; init; }

    /// <summary>The number of entries between two reports of the state hash.</summary>
    public const int StateCheckEvery = 1024;
}

/// <summary>How far a member's disk is behind its leader's log.</summary>
/// <param name="Entries">How many entries it lacks.</param>
/// <param name="Bytes">The size of their records.</param>
/// <param name="Age">The age of the oldest missing entry; zero when none is missing.</param>
public sealed record FollowerLag(string Member, long Entries, long Bytes, TimeSpan Age);
