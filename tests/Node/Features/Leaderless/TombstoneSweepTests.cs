using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Deleted and expired rows are forgotten, and never come back.</summary>
public sealed class TombstoneSweepTests
{
    private static readonly RowOptions All = new(W: RowOptions.All, R: RowOptions.All);

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public async Task Deleted_and_expired_rows_leave_nothing_behind(string rule)
    {
        await using var copies = TestCopies.Start(3, $$"""{"key":"given","leaderless":{},"conflicts":"{{rule}}"}""");
        await copies[1].PutAsync("stays", """{"a":1}""", All);
        await copies[1].PutAsync("deleted", """{"a":1}""", All);
        await copies[2].DeleteAsync("deleted", All);
        await copies[3].PutAsync("expired", """{"a":1}""", All, ttlMs: 1);
        await copies[3].HasAsync("expired", null);
        Assert.All(await copies[1].StatesAsync(), state => Assert.Equal((1, 2), (state!.Rows, state.Deleted)));

        await copies.ForgetAsync();
        Assert.All(await copies[1].StatesAsync(), state => Assert.Equal(1, state!.Rows));
        await copies[2].PutAsync("deleted", """{"b":2}""");
        Assert.Equal("""{"b":2}""", await copies[3].ValueAsync("deleted", All));
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Tombstones_stay_while_a_member_is_away(bool hasVote)
    {
        await using var copies = TestCopies.Start(3);
        var keys = Enumerable.Range(0, 12).Select(key => $"{key}").ToList();
        await Task.WhenAll(keys.Select(key => copies[1].PutAsync(key, "1", All)));
        copies[3].IsAway = true;
        copies.SetVoters(hasVote ? [1, 2, 3] : [1, 2]);
        await Task.WhenAll(keys.Select(key => copies[1].DeleteAsync(key)));
        await copies.SweepAsync(3);
        Assert.Equal(12, copies[1].Node.Sweep.RemainingTombstones);

        copies[3].IsAway = false;
        await copies.ForgetAsync();
        copies.SetVoters([1, 2, 3]);
        Assert.All(await copies[1].StatesAsync(), state => Assert.Equal(0, state!.Rows));
    }

    [Fact]
    public async Task Tombstone_that_a_late_repair_brings_back_goes_after_a_comparison()
    {
        await using var copies = TestCopies.Start(2);
        await copies[1].PutAsync("42", "1", All);
        await copies[1].DeleteAsync("42", All);
        var tombstone = copies[1].RecordOf("42");
        var storageKey = Partitions.StorageKeyOf(copies[1].Table, "42"u8.ToArray());

        // Only one of the two is responsible for it.
        foreach (var node in copies.Nodes)
        {
            await copies.ForgetAsync();
            await node.Node.Local.Open().ApplyAsync([new ReplicaWrite(storageKey, _ => tombstone)]);
        }

        await copies.ForgetAsync();
        Assert.Null(await copies[1].ValueAsync("42", All));
    }

    [Fact]
    public async Task A_frame_from_before_the_delete_is_rejected_even_after_a_restart()
    {
        await using var copies = TestCopies.Start(3);
        var frames = new ConcurrentQueue<byte[]>();
        copies[2].Arriving = (channel, frame) =>
            channel == PeerChannel.CopyWrites ? Task.Run(() => frames.Enqueue(frame)) : Task.CompletedTask;
        await copies[1].PutAsync("42", "1", All);
        await copies[1].DeleteAsync("42", All);
        await copies.ForgetAsync();
        await copies[2].StopAsync();
        copies[2].IsAway = true;
        copies[2].Begin();

        var answer = await copies[2]
            .Node.RespondAsync(PeerChannel.CopyWrites, frames.First(), TestContext.Current.CancellationToken);
        Assert.True(
            ReplicaFrames
                .DecodeResponses(answer.AsMemory(Frame.HeadLength), 1)
                .Answers[0]
                .IsRejected(ReplicaRejection.Outdated)
        );
        Assert.Null(await copies[2].ValueAsync("42", new RowOptions(R: 1)));
    }

    [Fact]
    public async Task A_slow_clock_stamps_later_than_a_forgotten_delete()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("42", "1", All);
        var removed = Assert.IsType<RowOutcome.Removed>(await copies[1].DeleteAsync("42", All));
        await copies.ForgetAsync();
        copies[2].Time.Ahead = TimeSpan.FromDays(-1);
        Assert.True(Assert.IsType<RowOutcome.Written>(await copies[2].PutAsync("42", "2")).Row.Revision > removed.Time);
    }

    [Fact]
    public async Task A_fast_clock_removes_no_row_before_its_time()
    {
        await using var copies = TestCopies.Start(2);
        await Task.WhenAll(Enumerable.Range(0, 12).Select(key => copies[1].PutAsync($"{key}", "1", ttlMs: 3_600_000)));
        copies[2].Time.Ahead = TimeSpan.FromDays(1);
        await copies.SweepAsync(3);
        Assert.Equal(12, (await copies[1].StatesAsync())[0]!.Rows);
    }

    [Fact]
    public void A_merged_row_that_is_made_anew_gets_no_columns_from_a_bare_tombstone()
    {
        var full = ReplicaRecord.Encode(
            RowVersions.Of(
                MergedRow.None.Write(Stamp.At(1, 1), """{"old":1}"""u8.ToArray()).Write(Stamp.At(2, 1), null)
            )
        );
        var bare = Tombstones.WithoutColumns(full)!;
        Assert.Equal(bare, ReplicaRecord.Merge(full, bare).ToArray());
        Assert.Equal(bare, ReplicaRecord.Merge(bare, full).ToArray());

        var anew = ReplicaRecord.Encode(
            RowVersions.Of(MergedRow.None.Write(Stamp.At(3, 2), """{"new":1}"""u8.ToArray()))
        );
        Assert.Equal(
            """{"new":1}"""u8.ToArray(),
            ReplicaRecord.Read(ReplicaRecord.Merge(bare, anew)).Newest!.Content.ToArray()
        );
    }
}
