using RaftCluster.Node.Features.Leaderless;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Changes of the voters lose no row of a table without a leader.</summary>
public sealed class VoterChangeTests
{
    private static readonly RowOptions One = new(W: 1, R: 1);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_learner_is_filled_before_its_vote_and_counts_at_once()
    {
        await using var copies = TestCopies.Start(4);
        copies.SetVoters([1, 2, 3]);
        await copies[4].GetAsync("42");
        await copies[4].LoseDiskAsync();
        await copies[1].PutAsync("42", "1");
        copies[3].IsAway = true;
        copies[4].Begin();
        await copies[1].PrepareAsync("n4");

        copies.Nodes.ToList().ForEach(node => node.RefuseRepairs());
        copies.SetVoters([1, 2, 3, 4]);
        Assert.Equal(1, (await copies[1].StatesAsync())[3]!.Rows);
        Assert.Equal("1", await copies[1].ValueAsync("42"));
    }

    [Fact]
    public async Task A_leaving_voter_delivers_first_and_keeps_no_write_to_itself()
    {
        await using var copies = TestCopies.Start(3);
        copies[3].IsAway = true;
        await copies[3].PutAsync("42", "1", One);
        Assert.NotNull(
            await copies[1].Node.PrepareVoteChangeAsync("n3", isAlive: true, TestContext.Current.CancellationToken)
        );

        // Its hints are lost.
        await copies[3].StopAsync();
        copies[3].IsAway = false;
        copies[3].Begin();
        await copies[1].PrepareAsync("n3");
        Assert.Equal("1", await copies[2].ValueAsync("42", One));
        Assert.InRange(
            Assert.IsType<RowOutcome.Written>(await copies[3].PutAsync("43", "2", One)).Replicas.Acknowledged,
            2,
            3
        );

        copies.SetVoters([1, 2], told: [1, 2]);
        await copies[1].PutAsync("44", "3", new RowOptions(W: RowOptions.All));
        Assert.Equal("3", await copies[3].ValueAsync("44", One));
    }

    [Fact]
    public async Task A_second_change_waits_until_a_majority_has_compared()
    {
        await using var copies = TestCopies.Start(4);
        copies.Nodes.ToList().ForEach(node => node.RefuseRepairs());
        copies.SetVoters([1, 2, 3]);
        Assert.StartsWith(
            "too few replicas",
            await copies[1].Node.PrepareVoteChangeAsync("n3", isAlive: false, TestContext.Current.CancellationToken),
            StringComparison.Ordinal
        );
        copies[1].Arriving = copies[2].Arriving = null;
        await copies[1].PrepareAsync("n3", isAlive: false);
    }

    [Fact]
    public async Task A_node_whose_log_is_behind_hears_of_new_voters_and_remembers_them()
    {
        await using var copies = TestCopies.Start(4);
        copies.SetVoters([1, 2, 3]);
        copies.SetVoters([1, 2, 3, 4], told: [2, 3, 4]);
        var written = Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("42", "1"));
        Assert.Equal((true, 4), (written.Replicas.Acknowledged >= 3, written.Replicas.Total));

        await copies[2].StatesAsync();
        await copies[1].StopAsync();
        copies[1].IsAway = true;
        copies[1].Begin();
        Assert.Equal(new RowOutcome.TooFewReplicas(1, 3, 4), await copies[1].GetAsync("42"));
    }

    [Fact]
    public async Task Only_copy_is_delivered_when_its_coordinator_returns_without_its_disk()
    {
        await using var copies = TestCopies.Start(4);
        copies.SetVoters([1, 2, 3]);
        await Eventually.HoldsAsync(
            "the first comparisons are over",
            () => !copies.Nodes.Any(holder => ReplicaFacts.HasUndeliveredRows(holder.Node))
        );
        copies[2].IsAway = copies[3].IsAway = true;
        Assert.IsType<RowOutcome.Written>(await copies[4].PutAsync("42", "1", One));

        await copies[4].LoseDiskAsync();
        copies[4].Begin();

        await Eventually.HoldsAsync("n1 must not be stopped", () => ReplicaFacts.HasUndeliveredRows(copies[1].Node));
        copies[2].IsAway = copies[3].IsAway = false;
        await copies[2].HasAsync("42", "1");
    }

    [Fact]
    public async Task Writes_through_a_learner_keep_the_context_short()
    {
        await using var copies = TestCopies.Start(2, """{"key":"given","leaderless":{},"conflicts":"record"}""");
        copies.SetVoters([1]);
        var first = Assert.IsType<RowOutcome.Written>(await copies[2].PutAsync("42", "1")).Context!;
        var second = Assert.IsType<RowOutcome.Written>(await copies[2].PutAsync("42", "2", context: first)).Context!;
        Assert.Equal(first.Length, second.Length);

        await copies[1].PutAsync("42", "3");
        Assert.Equal(
            2,
            Assert
                .Single(
                    await copies[2]
                        .Node.Admin.FindConflictsAsync(
                            copies[2].Table,
                            default,
                            10,
                            1000,
                            TestContext.Current.CancellationToken
                        )
                )
                .Versions.Count
        );
    }

    [Fact]
    public async Task A_voter_demoted_out_of_reach_delivers_before_its_removal()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("41", "old", new RowOptions(W: RowOptions.All));
        copies[3].IsAway = true;
        await copies[3].PutAsync("41", "new", One);
        await copies[3].PutAsync("43", "alone", One);
        await copies[3].StopAsync();
        copies.SetVoters([1, 2]);
        await copies[1].PutAsync("42", "theirs");
        copies[1].RefuseRepairs();
        copies[3].IsAway = false;
        copies[3].Begin();
        Assert.StartsWith(
            "n3 has not yet delivered",
            await copies[1].Node.PrepareRemovalAsync("n3", Cancellation),
            StringComparison.Ordinal
        );

        copies[1].Arriving = null;
        await Eventually.HoldsAsync(
            "n3 may go",
            async () => await copies[1].Node.PrepareRemovalAsync("n3", Cancellation) is null
        );
        Assert.Equal(["new", "alone"], [await copies[1].ValueAsync("41", One), await copies[2].ValueAsync("43", One)]);
    }

    [Fact]
    public async Task A_lost_copy_is_incomplete_from_its_start_until_it_is_filled()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("42", "1", new RowOptions(W: RowOptions.All));
        await copies[3].LoseDiskAsync();
        copies[3].IsAway = true;
        copies[3].Begin();
        Assert.Equal(1, copies[3].Node.IncompleteTables);

        copies[3].IsAway = false;
        await Eventually.HoldsAsync("it is filled", () => copies[3].Node.IncompleteTables == 0);
        Assert.Equal(1, (await copies[1].StatesAsync())[2]!.Rows);
    }

    [Fact]
    public async Task All_in_a_definition_follows_the_number_of_voters()
    {
        await using var copies = TestCopies.Start(
            3,
            """{"key":"given","leaderless":{"w":"all","r":1},"conflicts":"newest"}"""
        );
        copies.SetVoters([1, 2]);
        Assert.Equal(
            new ReplicaCount(2, 2),
            Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("42", "1")).Replicas
        );
        copies.SetVoters([1, 2, 3]);
        Assert.Equal(
            new ReplicaCount(3, 3),
            Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("42", "2")).Replicas
        );
    }
}
