using RaftCluster.Tests;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer(typeof(LongestFirst))]

namespace RaftCluster.Tests;

/// <summary>
/// Starts the slow classes first, so that none is left to run alone at the end. The others are mixed: the tests of the
/// store compute while those of consensus wait for elections.
/// </summary>
public sealed class LongestFirst : ITestCollectionOrderer
{
    /// <summary>Namespaces and classes below <c>RaftCluster.Tests</c>, in the order in which they start.</summary>
    internal static readonly string[] Slow =
    [
        "Simulation",
        "Consensus.Simulation",
        "Consensus.Membership",
        "Consensus.Snapshots",
        "EndToEnd.KillTests",
        "Node.Http.IndexTests",
        "Node.Tools.Offline",
        "Replica",
        "Cli.UpTests",
    ];

    public IReadOnlyCollection<TTestCollection> OrderTestCollections<TTestCollection>(
        IReadOnlyCollection<TTestCollection> testCollections
    )
        where TTestCollection : ITestCollection =>
        [
            .. testCollections
                .OrderBy(collection => Rank(collection.TestCollectionDisplayName))
                .ThenBy(collection => collection.TestCollectionDisplayName.Split('.')[^1], StringComparer.Ordinal),
        ];

    private static int Rank(string name) =>
        Slow.TakeWhile(slow => !name.Contains($"RaftCluster.Tests.{slow}", StringComparison.Ordinal)).Count();
}
