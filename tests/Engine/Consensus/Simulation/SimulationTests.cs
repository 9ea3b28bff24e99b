namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>
/// One leader a term, one entry an index, fresh reads, and progress with only a majority healed, from any reachable
/// state. RAFT_SIMULATION_SEED states the first seed, and RAFT_SIMULATION_RUNS how many follow.
/// </summary>
public sealed class SimulationTests
{
    /// <summary>A run of real cores mostly waits.</summary>
    private const int RunsAtOnce = 8;

    [Fact, Essential]
    public async Task Election_rules_keep_one_history_and_make_progress()
    {
        foreach (var seed in Seeds(3000))
        {
            AssertKept(await ModelCluster.RunAsync(seed), seed);
        }
    }

    [Fact, Essential]
    public async Task Leadership_comes_to_rest_at_the_best_voter()
    {
        foreach (var seed in Seeds(300))
        {
            AssertKept(await ModelCluster.RunWithPrioritiesAsync(seed), seed);
        }
    }

    [Fact]
    public async Task Slow_disks_elect_within_three_terms_in_99_of_100_seeds()
    {
        var (seeds, late) = (Seeds(300).ToArray(), new List<string>());
        foreach (var seed in seeds)
        {
            var (history, terms) = await ModelCluster.RunWithSlowDisksAsync(seed);
            AssertKept(history, seed);
            if (terms > 3)
            {
                late.Add($"seed {seed}:\n{string.Join('\n', history.Lines)}");
            }
        }

        TestContext.Current.TestOutputHelper?.WriteLine($"{late.Count} of {seeds.Length} took more than three terms");
        Assert.True(late.Count <= seeds.Length / 100, string.Join('\n', late.Take(3)));
    }

    [Fact]
    public async Task Early_rejection_does_not_wait_for_the_frozen_leader()
    {
        foreach (var seed in Seeds(20))
        {
            Assert.InRange(await ModelCluster.FreezeLeaderAsync(seed), default, ModelCluster.Timeout * 2);
        }
    }

    [Fact]
    public async Task Candidate_stops_waiting_for_a_voter_that_freezes()
    {
        foreach (var seed in Seeds(20))
        {
            Assert.InRange(await ModelCluster.FreezeVoterAsync(seed), default, ModelCluster.Timeout * 6);
        }
    }

    [Fact]
    public async Task Seed_replays_the_election_rules_exactly()
    {
        foreach (var seed in Enumerable.Range(1, 20))
        {
            Assert.Equal((await ModelCluster.RunAsync(seed)).Lines, (await ModelCluster.RunAsync(seed)).Lines);
        }
    }

    [Fact, Essential]
    public async Task Real_cores_keep_one_history_and_make_progress()
    {
        var confirmedByTerm = 0;
        await RunCoresAsync(
            Seeds(48),
            async seed =>
            {
                var history = await CoreCluster.RunAsync(seed);
                Interlocked.Add(ref confirmedByTerm, history.HasConfirmedByTerm ? 1 : 0);
                return history;
            }
        );

        Assert.True(SeedRange.Count is not null || confirmedByTerm > 0, "no follower's term has confirmed a leader");
    }

    [Fact, Long]
    public Task Real_cores_give_way_only_to_better_disks() => RunCoresAsync(Seeds(4), CoreCluster.RunDiskFaultsAsync);

    [Fact, Long]
    public Task Real_cores_elect_a_leader_on_slow_disks() => RunCoresAsync(Seeds(4), CoreCluster.RunSlowElectionAsync);

    [Fact, Long]
    public Task Real_cores_replace_dead_voters_one_for_one() =>
        RunCoresAsync(Seeds(ReplacementSchedule.Kinds), CoreCluster.RunReplacementsAsync);

    [Fact, Essential]
    public Task Real_cores_survive_clones_and_mistyped_commands() =>
        RunCoresAsync(Seeds(CoreCluster.KindsOfMistakes), CoreCluster.RunMistakeAsync);

    private static Task RunCoresAsync(IEnumerable<int> seeds, Func<int, Task<History>> run) =>
        Parallel.ForEachAsync(
            seeds,
            new ParallelOptions
            {
                MaxDegreeOfParallelism = RunsAtOnce,
                CancellationToken = TestContext.Current.CancellationToken,
            },
            async (seed, _) => AssertKept(await run(seed), seed)
        );

    private static void AssertKept(History history, int seed) =>
        Assert.True(history.Violation is null, history.Report(seed));

    private static IEnumerable<int> Seeds(int usual) => Enumerable.Range(SeedRange.First, SeedRange.Count ?? usual);
}
