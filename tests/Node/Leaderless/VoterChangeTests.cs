using RaftCluster.Node.Leaderless;

namespace RaftCluster.Tests.Node.Leaderless;

/// <summary>Changes of the voters lose no row of a table without a leader.</summary>
public sealed class VoterChangeTests
{
    private static readonly RowTerms One = new(W: 1, R: 1);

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
        Assert.NotNull(await copies[1].Node.PrepareVoteChangeAsync("n3", isAlive: true, TestContext.Current.CancellationToken));

        // Its hints are lost.
        await copies[3].StopAsync();
        copies[3].IsAway = false;
        copies[3].Begin();
        await copies[1].PrepareAsync("n3");
        Assert.Equal("1", await copies[2].ValueAsync("42", One));
        Assert.InRange(Assert.IsType<RowOutcome.Written>(await copies[3].PutAsync("43", "2", One)).Copies.Having, 2, 3);

        copies.SetVoters([1, 2], told: [1, 2]);
        await copies[1].PutAsync("44", "3", new RowTerms(W: RowTerms.All));
        Assert.Equal("3", await copies[3].ValueAsync("44", One));
    }

    [Fact]
    public async Task A_second_change_waits_until_a_majority_has_compared()
    {
        await using var copies = TestCopies.Start(4);
        copies.Nodes.ToList().ForEach(node => node.RefuseRepairs());
        copies.SetVoters([1, 2, 3]);
        Assert.StartsWith("too few copies", await copies[1].Node.PrepareVoteChangeAsync("n3", isAlive: false, TestContext.Current.CancellationToken), StringComparison.Ordinal);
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
        Assert.Equal((true, 4), (written.Copies.Having >= 3, written.Copies.Of));

        await copies[2].StatesAsync();
        await copies[1].StopAsync();
        copies[1].IsAway = true;
        copies[1].Begin();
        Assert.Equal(new RowOutcome.TooFewCopies(1, 3, 4), await copies[1].GetAsync("42"));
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
        Assert.Equal(2, Assert.Single(await copies[2].Node.Survey.FindConflictsAsync(copies[2].Table, default, 10, 1000, TestContext.Current.CancellationToken)).Versions.Count);
    }
}
