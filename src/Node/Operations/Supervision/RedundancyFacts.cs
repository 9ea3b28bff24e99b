namespace RaftCluster.Node.Operations.Supervision;

/// <summary>What <see cref="Redundancy"/> knows of a member that is not a read replica.</summary>
internal sealed record MemberFacts(string Id, bool IsVoter)
{
    /// <summary>Why it does not help the cluster now, or is not known to; null if it does.</summary>
    public string? Trouble { get; init; }

    /// <summary>Whether its disk is below the reserve, so that writes which add data can't rely on it.</summary>
    public bool IsDiskLow { get; init; }

    /// <summary>Whether it is a voter whose successor already votes.</summary>
    public bool IsOutgoing { get; init; }

    /// <summary>The id of its replica of the leaderless tables; 0 if it has never reported one.</summary>
    public ulong Disk { get; init; }

    /// <summary>Whether it is a voter that has yet to get rows of a leaderless table from the others.</summary>
    public bool IsIncomplete { get; init; }

    /// <summary>Whether it may have the only copy of a write, which it is still sending to other replicas.</summary>
    public bool HasUndeliveredRows { get; init; }

    /// <summary>
    /// Whether it can't say which leaderless writes it has coordinated, and has delivered to only one replica.
    /// </summary>
    public bool IsDeliveryUnknown { get; init; }

    /// <summary>The members whose peer port it can't connect to.</summary>
    public IReadOnlyList<string> BrokenLinks { get; init; } = [];
}

/// <summary>The owners of a sharded table's partitions.</summary>
/// <param name="N">How many replicas each partition should have.</param>
/// <param name="IsLoading">Whether its rows have yet to be loaded after a restore.</param>
internal sealed record ShardedTableFacts(string Name, int N, IReadOnlyList<PartitionGroup> Groups, bool IsLoading);

/// <summary>The partitions of a table that have the same owners.</summary>
/// <param name="Owners">Each owner is one disk of a member. A member with another disk does not have the rows.</param>
/// <param name="Next">The owners after their move; empty if they are not moving.</param>
internal sealed record PartitionGroup(int Count, (string Node, ulong Disk)[] Owners, (string Node, ulong Disk)[] Next)
{
    public bool Involves(string node) => Owners.Concat(Next).Any(owner => owner.Node == node);
}
