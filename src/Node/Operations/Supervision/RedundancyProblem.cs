namespace RaftCluster.Node.Operations.Supervision;

/// <summary>What the cluster lacks, the most urgent first. The names are the API's codes, in kebab case.</summary>
internal enum RedundancyCode
{
    /// <summary>No leader has confirmed the members and the tables.</summary>
    Unknown,

    /// <summary>Partitions have lost a replica with a disk or a member. A rebalancing loses none.</summary>
    Repairing,

    /// <summary>A replaced voter still has its vote.</summary>
    Replacing,

    /// <summary>A new or emptied voter has not been filled yet.</summary>
    ReplicaIncomplete,

    /// <summary>A voter, an owner of partitions or a possible coordinator is down, behind or stopping.</summary>
    MemberUnavailable,

    /// <summary>One voter can't connect to another.</summary>
    LinkDown,

    /// <summary>A voter or an owner of partitions has less free disk space than its reserve.</summary>
    DiskLow,

    /// <summary>Partitions have lost nothing, but have yet to get all their replicas.</summary>
    UnderReplicated,

    /// <summary>A member may have the only copy of a write with a sloppy quorum or <c>w=1</c>.</summary>
    RowsUndelivered,

    /// <summary>With one or two voters, the quorum needs all.</summary>
    TooFewVoters,

    /// <summary>With one or two replicas of a partition, its majority needs all.</summary>
    TooFewReplicas,
}

/// <summary>One reason why the cluster is not redundant, or why a member can't be stopped.</summary>
/// <param name="Node">The member that has the problem, if it is one.</param>
/// <param name="Table">The table that has it, if it is one.</param>
internal sealed record RedundancyProblem(RedundancyCode Code, string Detail, string? Node = null, string? Table = null)
{
    /// <summary>Whether something is missing. Otherwise the cluster or the table was set up that way.</summary>
    public bool IsDegradation => Code is not (RedundancyCode.TooFewVoters or RedundancyCode.TooFewReplicas);

    /// <summary>Describes a kind of problem without names, for callers that have no token.</summary>
    public static string Summarize(RedundancyCode code) =>
        code switch
        {
            RedundancyCode.Unknown => "this node can't confirm the state of the cluster",
            RedundancyCode.Repairing => "partitions have lost a replica, and are not repaired yet",
            RedundancyCode.Replacing => "the replacement of a voter is not finished",
            RedundancyCode.ReplicaIncomplete => "a voter's replica of the leaderless tables is incomplete",
            RedundancyCode.MemberUnavailable => "a member is unavailable",
            RedundancyCode.LinkDown => "one voter can't connect to another",
            RedundancyCode.DiskLow => "a member is low on disk space",
            RedundancyCode.UnderReplicated => "partitions have fewer replicas than their table's n",
            RedundancyCode.RowsUndelivered => "a member has rows that it has yet to deliver to other replicas",
            RedundancyCode.TooFewVoters => "the cluster has fewer than three voters",
            _ => "a sharded table has fewer than three replicas",
        };
}
