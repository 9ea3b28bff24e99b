#if CHAOS
using RaftCluster.StateMachine;
using RaftCluster.Tests.Consensus.Forwarding;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>The checks of clocks and of forwarded writes catch their mutants.</summary>
[Collection(nameof(ReplicationMutantTests))]
public sealed class LastWordMutantTests : IDisposable
{
    public void Dispose() => Mutant.Begin(name: null, Mutant.LocalClock);

    [Fact]
    public void Replicas_move_the_time_with_the_mutant()
    {
        Mutant.Begin(Mutant.CountReplicaClocks, Mutant.LocalClock);
        Assert.NotEmpty(VoterClockTests.Violations());
    }

    [Fact]
    public async Task Stale_token_writes_with_the_mutant()
    {
        Mutant.Begin(Mutant.TrustStaleTokens, Mutant.LocalClock);
        Assert.Equal((true, true), await ForwardingTests.ForwardAroundTokenChangeAsync(restarts: false));
    }
}
#endif
