using RaftCluster.Tests;
using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer(typeof(LongestFirst))]

namespace RaftCluster.Tests;

/// <summary>
/// Classes that start processes come first. They wait most of the time, for an election or a start, and the others fill that; at the
/// end no long one is left to run alone.
/// </summary>
public sealed class LongestFirst : ITestCollectionOrderer
{
    private static readonly string[] _long = ["EndToEnd", "Cli", "Node.Offline", "Node.Consensus", "Deploy", "Chaos", "Node.Log", "StateMachine"];

    public IReadOnlyCollection<TTestCollection> OrderTestCollections<TTestCollection>(IReadOnlyCollection<TTestCollection> testCollections)
        where TTestCollection : ITestCollection =>
        [.. testCollections.OrderBy(Rank).ThenBy(collection => collection.TestCollectionDisplayName, StringComparer.Ordinal)];

    private static int Rank<TTestCollection>(TTestCollection collection)
        where TTestCollection : ITestCollection =>
        Array.FindIndex(_long, part => collection.TestCollectionDisplayName.Contains($"RaftCluster.Tests.{part}.", StringComparison.Ordinal)) is >= 0 and var at
            ? at
            : _long.Length;
}
