using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus.Rehearsals;
using RaftCluster.Node.Diagnosis;
using RaftCluster.Node.Http.Listening;

namespace RaftCluster.Tests.Node.Consensus.Elections;

/// <summary>What a node does before it matters.</summary>
public sealed class RehearsalTests
{
    [Fact]
    public async Task Rehearsal_is_played_to_its_end()
    {
        var ring = new LogRing(TimeProvider.System);

        await Rehearsal.RunAsync(ring.CreateLogger("Node"), new LogRing(TimeProvider.System), TimeProvider.System, TestContext.Current.CancellationToken);

        Assert.Contains("rehearsed an election and a hand-over in ", Assert.Single(ring.Read(2)), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rehearsal_ends_when_the_node_stops()
    {
        var ring = new LogRing(TimeProvider.System);
        using var stop = new CancellationTokenSource();
        await stop.CancelAsync();

        await Rehearsal.RunAsync(ring.CreateLogger("Node"), new LogRing(TimeProvider.System), TimeProvider.System, stop.Token);

        Assert.Empty(ring.Read(1));
    }

    /// <summary>They are found by the names that the compiler and the framework give them.</summary>
    [Fact]
    public void The_framework_s_part_of_async_methods_is_found()
    {
        Assert.True(AsyncParts.CompileFor(typeof(WritePath)) > 10);
        var machines = ApiListener.OfRequests().ToList();
        Assert.Equal(2, machines.Count);
        Assert.All(machines, machine => Assert.True(AsyncParts.CompileForMethod(machine) > 5));
        Assert.Equal(0, AsyncParts.CompileForMethod(typeof(WritePath)));
    }
}
