namespace RaftCluster.Node.Core.Consistency;

public enum ReadConsistency : byte
{
    /// <summary>It sees every write that was acknowledged before it began, anywhere.</summary>
    Linearizable = 0,

    /// <summary>It sees at least what its session has seen.</summary>
    Session = 1,

    /// <summary>It sees every write that was acknowledged longer ago than a specified time.</summary>
    Bounded = 2,

    /// <summary>It sees what this node has.</summary>
    Local = 3,
}

/// <summary>The freshness that a reader requests.</summary>
/// <param name="SeenRevision">With <see cref="ReadConsistency.Session"/>: the last revision the session saw.</param>
/// <param name="MaxStaleness">With <see cref="ReadConsistency.Bounded"/>: how far behind the response may be.</param>
public readonly record struct ReadFreshness(ReadConsistency Consistency, long SeenRevision, TimeSpan MaxStaleness);

public enum ReadGateResult : byte
{
    /// <summary>The replica is fresh enough: a view taken from now on may be served.</summary>
    Open = 0,

    /// <summary>No leader could be confirmed before the deadline.</summary>
    NoLeader = 1,

    /// <summary>A leader was confirmed, but this replica did not catch up before the deadline.</summary>
    NotCaughtUp = 2,
}
