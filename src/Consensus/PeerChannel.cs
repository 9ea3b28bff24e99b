namespace RaftCluster.Node.Consensus;

/// <summary>What a connection between two nodes is for: votes and questions never queue behind entries.</summary>
internal enum PeerChannel : byte
{
    /// <summary>Entries and heartbeats.</summary>
    Entries = 1,

    /// <summary>Votes.</summary>
    Votes = 2,

    /// <summary>Questions to a leader, which may take as long as a round to the majority.</summary>
    Questions = 3,

    /// <summary>Snapshots, which take as long as they take.</summary>
    Snapshots = 4,

    /// <summary>A leader's orders, which must not wait for a follower's questions.</summary>
    Orders = 5,

    /// <summary>What a follower was asked for and the leader is to propose, which takes as long as agreement does.</summary>
    Proposals = 6,

    /// <summary>Rows that another copy of a leaderless table is to keep.</summary>
    CopyWrites = 7,

    /// <summary>Rows that another copy of a leaderless table is asked for.</summary>
    CopyReads = 8,

    /// <summary>Comparisons of whole copies, which take as long as they take.</summary>
    CopyComparisons = 9,
}
