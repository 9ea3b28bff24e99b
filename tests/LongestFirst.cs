using RaftCluster.Tests;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer(typeof(LongestFirst))]

namespace RaftCluster.Tests;

/// <summary>
/// Classes that start processes come first, so that no long one is left to run alone at the end. The classes of a group
/// are mixed: the tests of the store compute while those of consensus wait for elections.
/// </summary>
public sealed class LongestFirst : ITestCollectionOrderer
{
    private static readonly string[][] _groups =
    [
        ["EndToEnd"],
        ["Cli", "Node.Tools.Offline"],
        ["Node.Consensus", "Node.Log", "StateMachine", "Chaos", "Deploy"],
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
        _groups
            .TakeWhile(group =>
                !group.Any(part => name.Contains($"RaftCluster.Tests.{part}.", StringComparison.Ordinal))
            )
            .Count();
}
