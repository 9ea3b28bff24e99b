namespace RaftCluster.Node.Consensus.Raft;

/// <summary>How far a learner is after a request.</summary>
internal enum LearnerProgress : byte
{
    /// <summary>It has all that was to be sent.</summary>
    CaughtUp,

    /// <summary>It lacks something that the next request will bring.</summary>
    Behind,

    /// <summary>It can't receive entries now: it waits for a snapshot, or did not respond.</summary>
    Waiting,
}
