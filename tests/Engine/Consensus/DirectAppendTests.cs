using RaftCluster.Node.Consensus.Raft;
using RaftCluster.Tests.Consensus.StockDefects;

namespace RaftCluster.Tests.Consensus;

/// <summary>The appends that a follower stores without the Raft library, and their order with votes.</summary>
public sealed class DirectAppendTests
{
    [Fact]
    public async Task Entries_that_continue_the_log_skip_the_library_and_are_synced()
    {
        var follower = await FollowAsync();

        Assert.True(await TakeAsync(follower, "b"));

        Assert.Equal(1, follower.Raft.DirectAppends);
        await using var restarted = await follower.RestartAsync();
        Assert.Equal(["a", "b"], await restarted.ReadAsync());
    }

    [Theory]
    [InlineData(1, 2, 1, false)]
    [InlineData(1, 0, 0, true)]
    [InlineData(2, 1, 1, true)]
    public async Task Gap_repeat_or_new_term_goes_to_the_library(long term, long after, long afterTerm, bool fits)
    {
        await using var follower = await FollowAsync();

        Assert.Equal(fits, await follower.TakeAsync(term, after, afterTerm, Follower.Entries(after + 1, term, "a")));

        Assert.Equal(0, follower.Raft.DirectAppends);
    }

    [Fact]
    public async Task Later_term_that_the_library_has_not_seen_keeps_entries_out()
    {
        await using var follower = await FollowAsync();

        ((PersistentLog)follower.Raft.AuditTrail).RaiseTerm(2);

        Assert.False(await TakeAsync(follower, "b"));
        Assert.Equal(1, follower.LastIndex);
    }

    [Fact]
    public async Task Vote_during_the_sync_of_an_entry_requires_that_entry()
    {
        await using var follower = await FollowAsync();
        var syncing = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var synced = new ManualResetEventSlim();
        ((OurFollower)follower).BeforeNextSync(() =>
        {
            syncing.SetResult();
            synced.Wait();
        });
        var taking = Task.Run(() => TakeAsync(follower, "b"));
        await syncing.Task;

        var voting = Task.Run(() => VoteWithoutSecondEntryAsync(follower));
        synced.Set();

        Assert.Equal((true, false), (await taking, await voting));
        Assert.Equal(1, follower.Raft.DirectAppends);
    }

    [Fact]
    public async Task Of_an_entry_and_a_vote_that_lacks_it_only_one_is_accepted()
    {
        for (var round = 0; round < 100; round++)
        {
            await using var follower = await FollowAsync();

            var taking = Task.Run(() => TakeAsync(follower, "b"));
            var voting = Task.Run(() => VoteWithoutSecondEntryAsync(follower));

            Assert.NotEqual((true, true), (await taking, await voting));
        }
    }

    /// <summary>A follower with the entry "a" of term 1. The library's last contact stays recent.</summary>
    private static async Task<Follower> FollowAsync()
    {
        var follower = await OurFollower.StartAsync();
        Assert.True(await follower.TakeAsync(1, 0, 0, Follower.Entries(1, 1, "a")));
        return follower;
    }

    private static Task<bool?> TakeAsync(Follower follower, string second) =>
        follower.TakeAsync(1, 1, 1, Follower.Entries(2, 1, second));

    private static Task<bool> VoteWithoutSecondEntryAsync(Follower follower)
    {
        follower.Raft.ForgetLeaderContact();
        return follower.VoteAsync("n2", term: 2, lastIndex: 1, lastTerm: 1);
    }
}
