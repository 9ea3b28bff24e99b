using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.Consensus.Simulation;

/// <summary>Whole nodes under drawn histories of members and disks, and the checks that judge them.</summary>
public sealed class NodeSimulationTests
{
    private const int RunsAtOnce = 4;

    /// <summary>Threads decide what a seed exercises, so further seeds run until nothing is missing.</summary>
    private const int MaxSeeds = 60;

    private static readonly Proposal.Done _done = new(new Outcome.Written(7, Version: 1), Index: 9, Term: 2);

    [Fact, Essential]
    public async Task Nodes_keep_their_promises_as_members_and_disks_change()
    {
        var (coverage, reports, runs) = (new Coverage(), new ConcurrentQueue<string>(), 0);
        var seeds = Enumerable
            .Range(SeedRange.First, SeedRange.Count ?? MaxSeeds)
            .TakeWhile(_ => SeedRange.Count is not null || (coverage.Missing.Any() && reports.IsEmpty));
        await Parallel.ForEachAsync(
            seeds,
            new ParallelOptions
            {
                MaxDegreeOfParallelism = RunsAtOnce,
                CancellationToken = TestContext.Current.CancellationToken,
            },
            async (seed, _) =>
            {
                var history = await NodeCluster.RunAsync(seed, coverage);
                Interlocked.Increment(ref runs);
                TestContext.Current.TestOutputHelper?.WriteLine($"seed {seed}: {history.Violation ?? "ok"}");
                if (history.Report(seed) is { } report)
                {
                    reports.Enqueue(report);
                }
            }
        );

        TestContext.Current.TestOutputHelper?.WriteLine($"{runs} seeds, {reports.Count} failed: {coverage}");
        Assert.True(reports.IsEmpty, string.Join("\n\n", reports));
        Assert.True(SeedRange.Count is not null || !coverage.Missing.Any(), $"something was never tried: {coverage}");
    }

    [Theory]
    [InlineData("done", 7, 1, null)]
    [InlineData("done", 0, 0, "is lost")]
    [InlineData("done", 8, 1, "with another outcome")]
    [InlineData("done", 8, 2, "more than once")]
    [InlineData("unknown", 0, 0, null)]
    [InlineData("unknown", 7, 1, null)]
    [InlineData("unknown", 8, 2, "more than once")]
    [InlineData("rejected", 0, 0, null)]
    [InlineData("rejected", 7, 1, "rejected, and applied")]
    public void Ledger_holds_each_result_against_its_row(string result, long revision, long version, string? fault)
    {
        var history = new History(() => default, voters: 1);
        var ledger = new WriteLedger(history);
        Proposal told = result switch
        {
            "done" => _done,
            "unknown" => new Proposal.Unknown("no response"),
            _ => new Proposal.NotLeader(),
        };
        ledger.Record("k", told, "at a");

        ledger.CheckSoFar()(
            "n1",
            _ => version == 0 ? null : new Row(default, default, null, revision, revision, version)
        );

        Assert.Equal(fault is null, history.Violation is null);
        Assert.Contains(fault ?? "", history.Violation ?? "", StringComparison.Ordinal);
    }

    [Fact]
    public void Leader_must_have_the_commits_of_earlier_terms_only()
    {
        var history = new History(() => default, voters: 1);
        history.LeaderCommits(term: 2, index: 9);

        history.RequireComplete(node: 0, term: 1, has: (_, _) => false);
        history.RequireComplete(node: 0, term: 3, has: (index, term) => (index, term) == (9, 2));
        Assert.Null(history.Violation);

        history.RequireComplete(node: 0, term: 3, has: (_, _) => false);
        Assert.Equal("n1 leads in term 3 without the committed entry 9 of term 2", history.Violation);
    }
}
