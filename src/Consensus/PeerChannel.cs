namespace RaftCluster.Node.Consensus;

/// <summary>
/// The purpose of a connection between two nodes. Each purpose has its own connection, so that votes and queries never
/// queue behind entries.
/// </summary>
internal enum PeerChannel : byte
{
    /// <summary>Entries and heartbeats.</summary>
    Entries = 1,

    Votes = 2,

    /// <summary>Read index queries to a leader, which may take as long as a round to the majority.</summary>
    Questions = 3,

    /// <summary>Snapshot transfers, which have no time bound.</summary>
    Snapshots = 4,

    /// <summary>A leader's orders to take over or to feed, which must not wait for a follower's queries.</summary>
    Orders = 5,

    /// <summary>Transactions that a follower forwards to the leader, which take as long as a commit.</summary>
    Proposals = 6,

    CopyWrites = 7,

    CopyReads = 8,

    /// <summary>Comparisons of complete replicas, which have no time bound.</summary>
    CopyComparisons = 9,

    /// <summary>Heartbeats that would otherwise queue behind large entries on <see cref="Entries"/>.</summary>
    Heartbeats = 10,

    /// <summary>Reports on disks, which must not queue behind a request that waits for one.</summary>
    Disks = 11,

    /// <summary>No requests: the caller only tests whether the handshake succeeds, and how long it takes.</summary>
    Timing = 12,

    /// <summary>No requests: the caller only learns which process responds. It may have that member's name.</summary>
    Identity = 13,
}
