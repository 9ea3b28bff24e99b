namespace RaftCluster.Node.Consensus.Raft;

/// <summary>How far a learner is after a request.</summary>
internal enum LearnerProgress : byte
{
    /// <summary>It has all that was to be sent.</summary>
    All,

    /// <summary>It lacks something that the next request will bring.</summary>
    Part,

    /// <summary>It can't receive entries now: it waits for a snapshot, or did not respond.</summary>
    Waits,
}
