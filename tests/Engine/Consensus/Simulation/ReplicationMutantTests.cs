#if CHAOS
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>The simulations catch each of these mutants. It runs alone: a mutant changes all nodes.</summary>
[CollectionDefinition(nameof(ReplicationMutantTests), DisableParallelization = true)]
[Collection(nameof(ReplicationMutantTests))]
public sealed class ReplicationMutantTests
{
    public static TheoryData<string> Mutants => [.. ReplicationMutants.OfAppends];

    public static TheoryData<string> PriorityMutants => [.. ReplicationMutants.OfPriorities];

    public static TheoryData<string> DiskMutants => [.. ReplicationMutants.OfDisks];

    public static TheoryData<string> SpareMutants => [.. ReplacementMutants.All];

    [Theory]
    [MemberData(nameof(SpareMutants))]
    public Task Real_cores_replace_voters_wrongly_with_the_mutant(string mutant) =>
        CatchAsync(mutant, CoreCluster.RunReplacementsAsync);

    public static TheoryData<string> ReadMutants => [.. ReplicationMutants.OfReads];

    [Theory]
    [MemberData(nameof(ReadMutants))]
    public Task Real_cores_confirm_a_read_wrongly_with_the_mutant(string mutant) =>
        CatchAsync(mutant, CoreCluster.RunAsync);

    public static TheoryData<string> MistakeMutants => [.. MemberMutants.All];

    [Theory]
    [MemberData(nameof(MistakeMutants))]
    public Task Real_cores_accept_a_mistake_with_the_mutant(string mutant) =>
        CatchAsync(mutant, CoreCluster.RunMistakeAsync);

    [Theory]
    [MemberData(nameof(DiskMutants))]
    public Task Real_cores_misjudge_a_disk_with_the_mutant(string mutant) =>
        CatchAsync(mutant, CoreCluster.RunDiskFaultsAsync);

    [Theory]
    [MemberData(nameof(PriorityMutants))]
    public Task Model_has_the_wrong_leader_with_the_mutant(string mutant) =>
        CatchAsync(mutant, ModelCluster.RunWithPrioritiesAsync);

    [Theory]
    [MemberData(nameof(Mutants))]
    public Task Model_breaks_a_promise_with_the_mutant(string mutant) => CatchAsync(mutant, ModelCluster.RunAsync);

    [Theory]
    [MemberData(nameof(Mutants))]
    public Task Real_cores_break_a_promise_with_the_mutant(string mutant) => CatchAsync(mutant, CoreCluster.RunAsync);

    [Theory]
    [InlineData(ReplicationMutants.LeadAloneWhileNew)]
    [InlineData(Mutant.ResendCommitted)]
    public Task Whole_nodes_break_a_promise_with_the_mutant(string mutant) =>
        CatchAsync(mutant, seed => NodeCluster.RunAsync(seed, new Coverage()));

    private static async Task CatchAsync(string mutant, Func<int, Task<History>> run)
    {
        Mutant.Begin(mutant, Mutant.LocalClock);
        try
        {
            foreach (var seeds in Enumerable.Range(1, 96).Chunk(8))
            {
                var histories = await Task.WhenAll(seeds.Select(run));
                if (Array.FindIndex(histories, history => history.Violation is not null) is >= 0 and var at)
                {
                    TestContext.Current.TestOutputHelper!.WriteLine(
                        $"{mutant}, seed {seeds[at]}: {histories[at].Violation}"
                    );
                    return;
                }
            }

            Assert.Fail($"{mutant} survives");
        }
        finally
        {
            Mutant.Begin(name: null, Mutant.LocalClock);
        }
    }
}
#endif
