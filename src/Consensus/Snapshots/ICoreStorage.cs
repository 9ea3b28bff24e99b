using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Log;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Consensus.Snapshots;

internal interface ICoreStorage
{
    IRaftLog Log { get; }

    IVoteStore Votes { get; }

    ConfigurationStore Configurations { get; }

    AppliedPosition Applied { get; }

    /// <summary>Whether the folder was empty and the node has not caught up since: it may have lost its disk.</summary>
    bool IsNew { get; }

    /// <summary>Why the node is being rebuilt from the others; null when it is not.</summary>
    string? RebuildReason { get; }

    /// <summary>
    /// The last entry of the log that this rebuild has set aside. It is null unless the node is certain of that, and of
    /// its term and vote.
    /// </summary>
    LogMark? LostLogEnd { get; }

    /// <summary>Whether the node is kept from leading, for maintenance. Setting it stores it on the disk.</summary>
    bool IsDrained { get; set; }

    /// <summary>Records on the disk that the node has caught up.</summary>
    void EndRebuild();
}
