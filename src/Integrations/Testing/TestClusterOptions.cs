namespace RaftCluster.Testing;

/// <summary>How the nodes of a test's cluster are started.</summary>
public sealed record TestClusterOptions
{
    /// <summary>More options for every node, as <c>["--election-timeout", "3s"]</c>.</summary>
    public IReadOnlyList<string> Arguments { get; init; } = [];

    /// <summary>
    /// Whether the nodes reach each other through proxies in this process, so that they can be isolated and slowed. A
    /// breakpoint then stops their traffic too.
    /// </summary>
    public bool NetworkFaults { get; init; }

    /// <summary>Whether the nodes require tokens; see <see cref="TestCluster.AdminToken"/>.</summary>
    public bool RequireTokens { get; init; }

    /// <summary>How long a start or an election may take. Default: 2 minutes.</summary>
    public TimeSpan Timeout { get; init; } = TimeSpan.FromMinutes(2);

    /// <summary>The first of a consecutive range with two ports per node; null picks free ports.</summary>
    public int? FirstPort { get; init; }

    /// <summary>The program or assembly of another node, such as another release's; null for the package's.</summary>
    public string? NodePath { get; init; }
}
