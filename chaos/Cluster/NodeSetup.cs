namespace RaftCluster.Chaos.Cluster;

/// <summary>How the nodes of a cluster are set up.</summary>
internal sealed record NodeSetup
{
    /// <summary>Whether each has a file system of its own, whose power can be cut; otherwise a folder.</summary>
    public required bool OwnDisks { get; init; }

    /// <summary>Further options of every node.</summary>
    public IReadOnlyList<string> Options { get; init; } = [];

    /// <summary>Returns further options from a node's name and whether it is a replica; null for none.</summary>
    public Func<string, bool, IReadOnlyList<string>>? OptionsOf { get; init; }

    /// <summary>Returns a node's additional environment variables; null for none.</summary>
    public Func<string, IReadOnlyDictionary<string, string>>? EnvironmentOf { get; init; }

    /// <summary>Returns the wrapper command that starts a node's program; null or empty for none.</summary>
    public Func<string, IReadOnlyList<string>>? LauncherOf { get; init; }

    /// <summary>How many nodes after the voters are read replicas.</summary>
    public int Replicas { get; init; }

    /// <summary>Whether the last node is a spare that joins the cluster only on request.</summary>
    public bool HasSpare { get; init; }
}
