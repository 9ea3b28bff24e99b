using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Expiry belongs to the version, whatever the clocks say.</summary>
public sealed class RowExpiryTests
{
    private const long Hour = 3_600_000;
    private const string Tea = """{"v":"tea"}""";
    private const string Jam = """{"v":"jam"}""";

    private static readonly RowOptions _alone = new(W: 1, R: 1);
    private static readonly RowOptions _all = new(W: RowOptions.All, R: RowOptions.All);

    public static TheoryData<string> Rules => ["newest", "record", "merge"];

    [Theory]
    [MemberData(nameof(Rules))]
    public async Task Delete_on_a_fast_clock_removes_a_row_that_looks_expired(string rule)
    {
        await using var copies = Start(rule);
        await copies[1].PutAsync("a", Tea, ttlMs: Hour);
        copies[2].Time.Ahead = TimeSpan.FromHours(2);

        Assert.IsType<RowOutcome.Absent>(await copies[2].DeleteAsync("a"));
        Assert.Null(await copies[1].ValueAsync("a"));
    }

    [Theory]
    [MemberData(nameof(Rules))]
    public async Task Row_that_a_fast_clock_wrote_before_expires_in_time(string rule)
    {
        await using var copies = Start(rule);
        copies[2].Time.Ahead = TimeSpan.FromSeconds(29);
        await copies[2].PutAsync("a", Tea);
        var context = Assert.IsType<RowOutcome.Found>(await copies[1].GetAsync("a")).Context;
        await copies[1].PutAsync("a", Jam, ttlMs: Hour, context: rule == "record" ? context : null);

        copies[1].Time.Ahead = TimeSpan.FromHours(1) + TimeSpan.FromMilliseconds(2);
        Assert.Null(await copies[1].ValueAsync("a"));
    }

    [Fact]
    public async Task Lone_node_with_a_wrong_clock_drops_no_unread_version()
    {
        await using var copies = Start("record");
        await copies[1].PutAsync("a", Tea, _all, ttlMs: Hour);
        (copies[2].IsAway, copies[2].Time.Ahead) = (true, TimeSpan.FromDays(1));
        await copies[2].PutAsync("a", Jam, _alone);

        copies[2].IsAway = false;
        Assert.Equal(2, Assert.IsType<RowOutcome.Found>(await copies[1].GetAsync("a", _all)).Versions.Count);
    }

    [Fact]
    public async Task Expired_versions_never_fill_a_row()
    {
        await using var copies = Start("record");
        for (var beat = 0; beat < 3 * LeaderlessRows.MaxVersions; beat++)
        {
            copies[1].Time.Ahead = copies[2].Time.Ahead = TimeSpan.FromHours(2 * beat);
            Assert.IsType<RowOutcome.Written>(
                await copies[(beat % 2) + 1].PutAsync("a", $$"""{"v":{{beat}}}""", _alone, ttlMs: Hour)
            );
        }
    }

    [Fact]
    public async Task Same_value_with_a_shorter_ttl_does_not_end_the_row()
    {
        await using var copies = Start("record");
        await copies[1].PutAsync("a", Tea);
        await copies[2].PutAsync("a", Tea, ttlMs: 200);

        copies[1].Time.Ahead = TimeSpan.FromHours(1);
        Assert.Equal(Tea, await copies[1].ValueAsync("a"));
    }

    [Theory]
    [MemberData(nameof(Rules))]
    public async Task Moved_expiry_holds_on_all_copies_and_writes_no_value(string rule)
    {
        await using var copies = Start(rule);
        var put = Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("a", Tea, ttlMs: Hour)).Row;
        await copies[2].MoveExpiryAsync("a", ttlMs: 0);
        Assert.Null(Assert.IsType<RowOutcome.Found>(await copies[1].GetAsync("a", _alone)).Row.TtlMs);
        await copies[1].MoveExpiryAsync("a", 5 * Hour);

        copies[2].Time.Ahead = TimeSpan.FromHours(2);
        var read = Assert.IsType<RowOutcome.Found>(await copies[2].GetAsync("a", _alone)).Row;
        Assert.Equal((put.Revision, put.Version), (read.Revision, read.Version));
        Assert.InRange(read.TtlMs!.Value, 2 * Hour, (3 * Hour) + 1);
        copies[2].Time.Ahead = TimeSpan.FromHours(6);
        Assert.IsType<RowOutcome.Absent>(await copies[2].MoveExpiryAsync("a", Hour));
        Assert.Null(await copies[2].ValueAsync("a"));
    }

    [Theory]
    [MemberData(nameof(Rules))]
    public async Task Moved_expiry_brings_back_no_removed_or_older_value(string rule)
    {
        await using var copies = Start(rule);
        await copies[1].PutAsync("removed", Tea, _all, ttlMs: Hour);
        var context = Assert
            .IsType<RowOutcome.Written>(await copies[1].PutAsync("replaced", Tea, _all, ttlMs: Hour))
            .Context;
        copies[2].IsAway = true;
        await copies[1].DeleteAsync("removed", _alone);
        await copies[1].PutAsync("replaced", Jam, _alone, context: context);
        copies[2].Time.Ahead = TimeSpan.FromSeconds(5);
        Assert.IsType<RowOutcome.Written>(await copies[2].MoveExpiryAsync("removed", 2 * Hour, _alone));
        Assert.IsType<RowOutcome.Written>(await copies[2].MoveExpiryAsync("replaced", 2 * Hour, _alone));

        copies[2].IsAway = false;
        Assert.Null(await copies[2].ValueAsync("removed", _all));
        var only = Assert.Single(Assert.IsType<RowOutcome.Found>(await copies[2].GetAsync("replaced", _all)).Versions);
        Assert.Equal((Jam, null), (System.Text.Encoding.UTF8.GetString(only.Value.Span), only.Expires));
    }

    [Theory]
    [InlineData(5 * Hour, null, 5)]
    [InlineData(Hour / 2, null, 0.5)]
    [InlineData(5 * Hour, 2 * Hour, 2)]
    public async Task Patch_keeps_a_concurrent_move_unless_it_states_a_ttl(long movedMs, long? patchMs, double hours)
    {
        await using var copies = Start("merge");
        await copies[1].PutAsync("a", Tea, _all, ttlMs: Hour);
        copies[2].IsAway = true;
        await copies[2].MoveExpiryAsync("a", movedMs, _alone);
        RowStep[] steps = [new(StepKind.Patch, "", System.Text.Encoding.UTF8.GetBytes(Jam))];
        await copies[1].WriteAsync("a", new RequestedWrite { Steps = steps }, _alone);
        await copies[1].WriteAsync("a", new RequestedWrite { Steps = steps, TtlMs = patchMs }, _alone);

        copies[2].IsAway = false;
        var row = Assert.IsType<RowOutcome.Found>(await copies[1].GetAsync("a", _all)).Row;
        Assert.Equal(Jam, System.Text.Encoding.UTF8.GetString(row.Value.Span));
        Assert.InRange(row.TtlMs!.Value, (hours - 0.25) * Hour, (hours * Hour) + 1);
    }

    [Theory]
    [InlineData("move first second")]
    [InlineData("move second first")]
    [InlineData("first move second")]
    [InlineData("first second move")]
    public async Task Move_outlasts_two_concurrent_patches_in_any_order_of_arrival(string order)
    {
        await using var copies = Start("merge");
        await copies[1].PutAsync("a", Tea, _all, ttlMs: Hour);
        copies[2].IsAway = true;
        await copies[2].MoveExpiryAsync("a", 5 * Hour, _alone);
        var records = new Dictionary<string, ReadOnlyMemory<byte>> { ["move"] = copies[2].RecordOf("a") };
        RowStep[] steps = [new(StepKind.Patch, "", System.Text.Encoding.UTF8.GetBytes(Jam))];
        foreach (var patch in (string[])["first", "second"])
        {
            await copies[1].WriteAsync("a", new RequestedWrite { Steps = steps }, _alone);
            records[patch] = copies[1].RecordOf("a");
        }

        var merged = order
            .Split(' ')
            .Select(name => records[name])
            .Aggregate((kept, arrived) => ReplicaRecord.Merge(kept, arrived));

        // Each patch stores the expiry in whole milliseconds from its own time.
        Assert.InRange(ExpiryOf(records["move"]) - ExpiryOf(merged), 0, 2 * TimeSpan.MicrosecondsPerMillisecond);

        static long ExpiryOf(ReadOnlyMemory<byte> record) =>
            RowView.Live(ReplicaRecord.Read(record), now: 0)[0].Expires!.Value;
    }

    private static TestCopies Start(string rule) =>
        TestCopies.Start(2, $$"""{"key":"given","leaderless":{},"conflicts":"{{rule}}"}""");
}
