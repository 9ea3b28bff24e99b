using System.Text;
using RaftCluster.Node.Consensus.Transport;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Rows of a table without a leader, as clients of any node write and read them.</summary>
public sealed class LeaderlessRowsTests
{
    private const string Recording = """{"key":"given","leaderless":{},"conflicts":"record"}""";
    private const string Prompting = """{"key":"given","leaderless":{},"conflicts":"prompt"}""";

    private static readonly RowOptions One = new(W: 1, R: 1);

    [Fact]
    public async Task Row_written_on_one_node_is_read_on_every_node()
    {
        await using var copies = TestCopies.Start(3);
        var written = Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("42", "1"));
        Assert.Equal((1, true), (written.Row.Version, written.Replicas.Acknowledged >= 2));
        await Assert.AllAsync(copies.Nodes, async node => Assert.Equal("1", await node.ValueAsync("42")));

        var again = Assert.IsType<RowOutcome.Written>(await copies[2].PutAsync("42", "2"));
        Assert.Equal((2, written.Row.Revision), (again.Row.Version, again.Row.Created));
        Assert.True(again.Row.Revision > written.Row.Revision);
        Assert.IsType<RowOutcome.Removed>(await copies[3].DeleteAsync("42"));
        Assert.Null(await copies[1].ValueAsync("42"));
        Assert.IsType<RowOutcome.Absent>(await copies[1].DeleteAsync("42"));
        Assert.Equal(1, Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("42", "3")).Row.Version);
    }

    [Fact]
    public async Task Rejection_of_a_write_to_all_says_that_all_are_needed()
    {
        await using var copies = TestCopies.Start(3);
        var all = new RowOptions(W: RowOptions.All);
        await copies[1].PutAsync("42", "0", all);
        copies[3].IsAway = true;

        Assert.Equal(new RowOutcome.TooFewReplicas(1, 3, 3), await copies[3].PutAsync("42", "1", all));
        Assert.Equal(new RowOutcome.TooFewReplicas(1, 3, 3), await copies[3].MoveExpiryAsync("42", 1000, all));
    }

    [Fact]
    public async Task With_w_1_both_sides_of_a_partition_go_on_and_the_later_write_stays()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("42", "0");
        copies[3].IsAway = true;
        Assert.Equal(new RowOutcome.TooFewReplicas(1, 2, 3), await copies[3].PutAsync("42", "1"));
        Assert.Equal(new RowOutcome.TooFewReplicas(1, 2, 3), await copies[3].GetAsync("42"));
        Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("42", "2"));
        var late = Assert.IsType<RowOutcome.Written>(await copies[3].PutAsync("42", "3", One));
        Assert.Equal(new ReplicaCount(1, 3), late.Replicas);
        Assert.Equal("2", await copies[1].ValueAsync("42"));
        Assert.Equal("3", await copies[3].ValueAsync("42", One));

        copies[3].IsAway = false;
        Assert.Equal("3", await copies[3].ValueAsync("42"));
        foreach (var node in copies.Nodes)
        {
            await node.HasAsync("42", "3");
        }
    }

    [Fact]
    public async Task A_sloppy_write_takes_what_is_there_and_says_how_much()
    {
        await using var copies = TestCopies.Start(3);
        copies[2].IsAway = copies[3].IsAway = true;
        var written = Assert.IsType<RowOutcome.Written>(
            await copies[1].PutAsync("42", "1", new RowOptions(Sloppy: true))
        );
        Assert.Equal((new ReplicaCount(1, 3), false), (written.Replicas, written.HadFullQuorums));
        copies[2].IsAway = copies[3].IsAway = false;
        await copies[2].HasAsync("42", "1");
        await copies[3].HasAsync("42", "1");
    }

    [Fact]
    public async Task A_read_brings_an_older_copy_up_to_date()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("42", "1", new RowOptions(W: 3));
        copies[3].IsAway = true;
        await copies[1].PutAsync("42", "2");
        // Its hints go with it: only reads and comparisons are left.
        await copies[1].StopAsync();
        copies[3].IsAway = false;
        Assert.Equal("2", await copies[3].ValueAsync("42"));
        Assert.Equal("2", await copies[3].ValueAsync("42", One));
    }

    [Fact]
    public async Task Copy_that_lost_its_disk_answers_no_reads_until_it_is_refilled()
    {
        await using var copies = TestCopies.Start(3);
        for (var key = 0; key < 50; key++)
        {
            await copies[1].PutAsync($"{key}", "1", new RowOptions(W: 3));
        }

        await copies[2].LoseDiskAsync();
        copies[1].IsAway = copies[3].IsAway = true;
        copies[2].Begin();
        Assert.IsType<RowOutcome.Written>(await copies[2].PutAsync("new", "1", One));
        Assert.Equal(new RowOutcome.TooFewReplicas(0, 1, 3), await copies[2].GetAsync("7", One));
        copies[1].IsAway = false;
        Assert.Equal(new RowOutcome.TooFewReplicas(1, 2, 3), await copies[1].GetAsync("7"));

        copies[3].IsAway = false;
        await copies[2].HasAsync("7", "1");
        Assert.Equal("1", await copies[2].ValueAsync("49", One));
    }

    [Fact]
    public async Task Rows_survive_a_restart_and_go_with_their_table()
    {
        await using var copies = TestCopies.Start(1);
        await copies[1].PutAsync("42", "1");
        await copies[1].StopAsync();
        copies[1].Begin();
        Assert.Equal("1", await copies[1].ValueAsync("42"));

        copies.Drop();
        copies.Define("""{"key":"given","leaderless":{},"conflicts":"newest"}""");
        Assert.Null(await copies[1].ValueAsync("42"));
    }

    [Fact]
    public async Task A_row_is_gone_after_its_time()
    {
        await using var copies = TestCopies.Start(3);
        Assert.NotNull(Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("42", "1", ttlMs: 100)).Row.Expires);
        foreach (var node in copies.Nodes)
        {
            await node.HasAsync("42", null);
        }

        Assert.Equal(1, Assert.IsType<RowOutcome.Written>(await copies[2].PutAsync("42", "2")).Row.Version);
    }

    [Fact]
    public async Task Recorded_versions_stay_until_a_write_names_them()
    {
        await using var copies = TestCopies.Start(3, Recording);
        await copies[1].PutAsync("42", "1");
        await copies[2].PutAsync("42", "2");
        var found = Assert.IsType<RowOutcome.Found>(await copies[3].GetAsync("42"));
        Assert.Equal(["2", "1"], found.Versions.Select(version => Encoding.UTF8.GetString(version.Value.Span)));
        Assert.Equal(new RowOutcome.ConflictOpen(2), await copies[1].DeleteAsync("42"));

        // Another write comes before the answer to the conflict: it was not shown, and stays.
        await copies[1].PutAsync("42", "3");
        Assert.IsType<RowOutcome.Written>(await copies[3].PutAsync("42", "12", context: found.Context));
        var left = Assert.IsType<RowOutcome.Found>(await copies[2].GetAsync("42"));
        Assert.Equal(["12", "3"], left.Versions.Select(version => Encoding.UTF8.GetString(version.Value.Span)));
        Assert.IsType<RowOutcome.Removed>(await copies[2].DeleteAsync("42", context: left.Context));
        Assert.Null(await copies[1].ValueAsync("42"));
        Assert.IsType<RowOutcome.WrongContext>(await copies[2].PutAsync("43", "1", context: left.Context));
    }

    [Fact]
    public async Task A_prompting_table_refuses_to_write_over_a_conflict()
    {
        await using var copies = TestCopies.Start(3, Prompting);
        copies[3].IsAway = true;
        await copies[1].PutAsync("42", "1", One);
        await copies[3].PutAsync("42", "2", One);
        copies[3].IsAway = false;
        await copies[1].HasAsync("42", "2");
        Assert.Equal(new RowOutcome.ConflictOpen(2), await copies[1].PutAsync("42", "3"));
    }

    [Fact]
    public async Task A_backup_has_the_rows_of_all_copies()
    {
        await using var copies = TestCopies.Start(2, Recording);
        await using var restored = TestCopies.Start(1, Recording);
        copies[2].IsAway = true;
        await copies[1].PutAsync("41", "1", One);
        await copies[2].PutAsync("42", "2", One);
        await Assert.ThrowsAnyAsync<IOException>(() =>
            copies[1].Node.StartBackupAsync(isLocal: false, TestContext.Current.CancellationToken)
        );
        copies[2].IsAway = false;
        await restored[1].PutAsync("43", "3");
        await restored[1].RestoreAsync(await copies[1].BackUpAsync());
        Assert.Equal(
            ["1", "2", null],
            [await restored[1].ValueAsync("41"), await restored[1].ValueAsync("42"), await restored[1].ValueAsync("43")]
        );
    }

    [Fact]
    public async Task Requests_do_not_wait_for_a_silent_copy()
    {
        await using var copies = TestCopies.Start(3);
        var silence = new TaskCompletionSource();
        copies[2].Arriving = (_, _) => silence.Task;
        Assert.Equal(
            new ReplicaCount(2, 3),
            Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("42", "1")).Replicas
        );
        Assert.Equal("1", await copies[1].ValueAsync("42"));
        silence.SetException(new PeerUnavailableException("lost"));
    }

    [Fact]
    public async Task A_delete_with_w_1_removes_a_row_that_its_node_has_not_heard_of()
    {
        await using var copies = TestCopies.Start(3);
        copies[3].IsAway = true;
        await copies[1].PutAsync("42", "1");
        copies[3].Time.Ahead = TimeSpan.FromSeconds(1);
        Assert.IsType<RowOutcome.Absent>(await copies[3].DeleteAsync("42", One));
        copies[3].IsAway = false;
        Assert.Null(await copies[1].ValueAsync("42", new RowOptions(R: RowOptions.All)));
    }

    [Fact]
    public async Task A_clock_that_was_far_ahead_neither_wins_nor_delays_expiry()
    {
        await using var copies = TestCopies.Start(3);
        copies[1].Time.Ahead = TimeSpan.FromDays(300);
        var ahead = Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("42", "1")).Row.Revision;
        copies[1].Time.Ahead = TimeSpan.Zero;
        Assert.True(Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("other", "1")).Row.Revision < ahead);

        await copies[2].PutAsync("42", "2", ttlMs: 3_600_000);
        Assert.Equal("2", await copies[3].ValueAsync("42"));
        copies[3].Time.Ahead = TimeSpan.FromHours(2);
        Assert.Null(await copies[3].ValueAsync("42"));
    }

    [Fact]
    public async Task A_context_from_the_future_is_rejected()
    {
        await using var copies = TestCopies.Start(1, Recording);
        var context = ContextToken.Write(
            VersionVector.Of([(7, long.MaxValue)]),
            StorageKeys.Of(copies[1].Table.Created, "42"u8)
        );
        Assert.IsType<RowOutcome.WrongContext>(await copies[1].PutAsync("42", "1", context: context));
    }

    [Fact]
    public async Task Equal_and_expired_versions_do_not_pile_up()
    {
        await using var copies = TestCopies.Start(1, Recording);
        for (var beat = 0; beat < LeaderlessRows.MaxVersions; beat++)
        {
            copies[1].Time.Ahead += TimeSpan.FromHours(1);
            Assert.NotNull(Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("same", "1")).Context);
            Assert.NotNull(
                Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("short", $"{beat}", ttlMs: 1000)).Context
            );
            Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("many", $"{beat}"));
        }

        Assert.IsType<RowOutcome.TooManyVersions>(await copies[1].PutAsync("many", "-1"));
    }

    [Fact]
    public async Task A_merged_row_with_too_many_columns_is_rejected()
    {
        await using var copies = TestCopies.Start(1, """{"key":"given","leaderless":{},"conflicts":"merge"}""");
        var columns = string.Join(',', Enumerable.Range(0, ReplicaRecord.MaxColumns + 1).Select(at => $"\"c{at}\":1"));
        Assert.IsType<RowOutcome.TooLarge>(await copies[1].PutAsync("42", $"{{{columns}}}"));
        Assert.IsType<RowOutcome.TooLarge>(await copies[1].PutAsync("42", $"{{\"{new string('c', 70_000)}\":1}}"));
    }

    [Fact]
    public async Task A_low_disk_takes_deletes_and_gets_other_writes_later()
    {
        await using var copies = TestCopies.Start(3);
        var all = new RowOptions(W: RowOptions.All);
        await copies[1].PutAsync("old", "1", all);
        copies[3].IsDiskLow = true;
        Assert.IsType<RowOutcome.DiskLow>(await copies[3].PutAsync("42", "1"));
        Assert.Equal(new RowOutcome.Unconfirmed(2, 3, 3), await copies[1].PutAsync("42", "1", all));
        Assert.IsType<RowOutcome.Removed>(await copies[3].DeleteAsync("old", all));
        copies[3].IsDiskLow = false;
        await copies[3].HasAsync("42", "1");
    }

    [Fact]
    public async Task Request_for_more_copies_than_exist_is_rejected()
    {
        await using var copies = TestCopies.Start(3);
        Assert.Equal(new RowOutcome.QuorumTooLarge("w", 3), await copies[1].PutAsync("42", "1", new RowOptions(W: 4)));
        Assert.Equal(new RowOutcome.QuorumTooLarge("r", 3), await copies[1].GetAsync("42", new RowOptions(R: 4)));
    }
}
