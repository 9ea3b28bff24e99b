using System.Text;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>A write that is sent again replaces no write that followed its first attempt.</summary>
public sealed class RepeatedWriteTests
{
    private const string Mine = """{"n":1}""";
    private const string Theirs = """{"n":2}""";

    /// <summary>The first attempt began an hour ago, so every write of a test has followed it.</summary>
    private static readonly RetryInfo _again = RetryInfo.Parse("true; age=3600000");

    [Theory, Long]
    [InlineData("newest", Mine, Theirs)]
    [InlineData("newest", Mine, null)]
    [InlineData("newest", null, Theirs)]
    [InlineData("record", null, Theirs)]
    [InlineData("record", Mine, null)]
    [InlineData("merge", Mine, Theirs)]
    [InlineData("merge", null, Theirs)]
    public async Task Repeat_undoes_no_later_write(string rule, string? mine, string? theirs)
    {
        await using var copies = TestCopies.Start(3, $$"""{"key":"given","leaderless":{},"conflicts":"{{rule}}"}""");
        await copies[1].WriteAsync("k", Write(mine));
        await copies[2].WriteAsync("k", Write(theirs));

        Assert.IsType<RowOutcome.RetryRejected>(await copies[3].WriteAsync("k", Write(mine, _again)));
        Assert.Equal(theirs, await copies[1].ValueAsync("k"));
    }

    [Fact]
    public async Task Repeat_passes_if_the_row_is_missing_older_or_as_it_wants_it()
    {
        await using var copies = TestCopies.Start(1);
        Assert.IsType<RowOutcome.Written>(await copies[1].WriteAsync("k", Write(Mine, _again)));
        await copies[1].PutAsync("k", Mine);
        Assert.IsType<RowOutcome.Written>(await copies[1].WriteAsync("k", Write(Mine, _again)));

        copies[1].Time.Ahead = TimeSpan.FromHours(2);
        Assert.IsType<RowOutcome.Written>(await copies[1].WriteAsync("k", Write(Theirs, _again)));
        Assert.Equal(Theirs, await copies[1].ValueAsync("k"));
    }

    [Fact]
    public async Task Repeat_loses_to_a_later_write_that_its_node_has_not_seen()
    {
        await using var copies = TestCopies.Start(2);
        copies[2].IsAway = true;
        await copies[1].PutAsync("k", Theirs, new RowOptions(W: 1));
        await copies[2].WriteAsync("k", Write(Mine, _again), new RowOptions(W: 1));
        copies[2].IsAway = false;

        Assert.Equal(Theirs, await copies[1].ValueAsync("k"));
    }

    [Fact]
    public async Task Write_of_a_page_passes_only_over_the_revision_that_it_read()
    {
        await using var copies = TestCopies.Start(1);
        var read = Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("k", "{}")).Row.Revision;
        var write = Write(Mine, RetryInfo.Parse($"maybe; revision={read}"));
        Assert.IsType<RowOutcome.Written>(await copies[1].WriteAsync("k", write));
        await copies[1].PutAsync("k", Theirs);

        Assert.IsType<RowOutcome.RetryRejected>(await copies[1].WriteAsync("k", write));
    }

    [Fact]
    public async Task Write_of_a_page_brings_no_row_back_whose_tombstone_is_gone()
    {
        await using var copies = TestCopies.Start(1);
        var read = Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("k", "{}")).Row.Revision;
        await copies[1].DeleteAsync("k");
        await copies.ForgetAsync();

        var write = Write(Mine, RetryInfo.Parse($"maybe; revision={read}"));

        Assert.IsType<RowOutcome.RetryRejected>(await copies[1].WriteAsync("k", write));
    }

    [Fact]
    public async Task Attempt_that_its_client_has_given_up_writes_nothing()
    {
        await using var copies = TestCopies.Start(1);
        await copies[1].WriteAsync("k", Write(Mine) with { Abandoned = new CancellationToken(canceled: true) });

        Assert.Null(await copies[1].ValueAsync("k"));
    }

    [Fact]
    public async Task Row_with_as_many_writers_as_it_may_have_can_be_deleted()
    {
        await using var cluster = await TestPlacement.StartAsync(1, 1, n: 1, conflicts: "record");
        var seen = VersionVector.Of([
            .. Enumerable.Range(1, ReplicaRecord.MaxOrigins).Select(origin => ((ulong)origin, 1L)),
        ]);
        var value = new ReplicaValue(1, 1, 0, "{}"u8.ToArray());
        var version = new RowVersion(Stamp.At(1, 1), IsDelete: false, value.Encode());
        await cluster.PlantAsync(cluster[1], "k", ReplicaRecord.Encode(RowVersions.Of(seen, [version])));

        Assert.IsType<RowOutcome.TooManyWriters>(await cluster[1].PutAsync("k", Mine));
        Assert.IsType<RowOutcome.Removed>(await cluster[1].DeleteAsync("k"));
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public async Task Attempt_that_arrives_after_its_repeat_writes_nothing(string rule)
    {
        await using var copies = TestCopies.Start(3, $$"""{"key":"given","leaderless":{},"conflicts":"{{rule}}"}""");
        copies[1].IsAway = true;
        Assert.IsType<RowOutcome.Written>(await AttemptAsync(copies[2], Mine, ageMs: 2));
        await copies[3].DeleteAsync("k");
        copies[1].IsAway = false;

        Assert.IsType<RowOutcome.Superseded>(await AttemptAsync(copies[1], Mine, ageMs: 0));
        Assert.IsType<RowOutcome.Superseded>(await AttemptAsync(copies[1], Mine, ageMs: 1));
        Assert.Null(await copies[1].ValueAsync("k"));
    }

    [Fact]
    public async Task Repeat_warns_if_a_replica_may_still_take_its_first_attempt()
    {
        await using var copies = TestCopies.Start(3);
        copies[1].IsAway = true;
        await AttemptAsync(copies[2], Mine, ageMs: 1);
        await AttemptAsync(copies[3], Mine, ageMs: 2, w: 1);

        const string Warning = "n1 can't be notified of the retry";
        await copies[3].Logged.WhenLoggedAsync(Warning);
        Assert.DoesNotContain(copies[2].Logged.Lines, line => line.Contains(Warning, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Repeat_is_remembered_through_a_restart()
    {
        await using var copies = TestCopies.Start(1);
        await AttemptAsync(copies[1], Mine, ageMs: 1);
        await Eventually.HoldsAsync(
            "it is saved",
            () => copies[1].Node.Local.Open().FindMetadata(MetadataKeys.Retries).Length > 0
        );
        await copies[1].StopAsync();
        copies[1].Begin();

        Assert.IsType<RowOutcome.Superseded>(await AttemptAsync(copies[1], Mine, ageMs: 0));
    }

    [Fact]
    public async Task Repeat_replaces_a_recent_write_if_no_attempt_has_read_the_row()
    {
        await using var copies = TestCopies.Start(3);
        await copies[1].PutAsync("k", Theirs, new RowOptions(W: RowOptions.All));
        PassHorizon(copies);

        Assert.IsType<RowOutcome.Written>(await AttemptAsync(copies[2], Mine, ageMs: 1));
        Assert.Equal(Mine, await copies[1].ValueAsync("k"));
    }

    [Fact]
    public async Task Repeat_knows_that_a_write_has_followed_its_first_attempt()
    {
        await using var copies = TestCopies.Start(2);
        await AttemptAsync(copies[1], Mine, ageMs: 0);
        await copies[2].PutAsync("k", Theirs);
        PassHorizon(copies);

        Assert.Equal(new RowOutcome.RetryRejected(IsOvertaken: true), await AttemptAsync(copies[2], Mine, ageMs: 1));
        Assert.Equal(Theirs, await copies[1].ValueAsync("k"));
    }

    [Theory]
    [InlineData("newest")]
    [InlineData("record")]
    [InlineData("merge")]
    public async Task Repeat_that_was_long_on_its_way_undoes_no_later_write(string rule)
    {
        await using var copies = TestCopies.Start(2, $$"""{"key":"given","leaderless":{},"conflicts":"{{rule}}"}""");
        await AttemptAsync(copies[1], Mine, ageMs: 0);
        await copies[2].DeleteAsync("k");
        PassHorizon(copies);
        copies.Nodes.ToList().ForEach(node => node.Time.Ahead = TimeSpan.FromMinutes(10));

        Assert.IsType<RowOutcome.RetryRejected>(await AttemptAsync(copies[2], Mine, ageMs: 1));
        Assert.Null(await copies[1].ValueAsync("k"));
    }

    [Theory]
    [InlineData(null, true, false)]
    [InlineData(null, false, true)]
    [InlineData(1, true, true)]
    public async Task Repeat_warns_if_it_depends_on_its_age(int? w, bool wasThere, bool warns)
    {
        await using var copies = TestCopies.Start(2);
        await copies[1].PutAsync(wasThere ? "k" : "other", Theirs);
        await AttemptAsync(copies[1], Mine, ageMs: 0);
        PassHorizon(copies);

        await AttemptAsync(copies[2], Mine, ageMs: 1, w);

        Assert.Equal(warns, HasWarnedOfAge(copies[2]));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3_600_000)]
    public async Task Repeat_of_a_forgotten_attempt_warns_whatever_its_age(long ageMs)
    {
        await using var copies = TestCopies.Start(1);
        await AttemptAsync(copies[1], Mine, ageMs: 0);
        await copies[1].PutAsync("k", Theirs);
        await copies[1].StopAsync();
        copies[1].Begin();
        await copies[1].PutAsync("other", Theirs);
        PassHorizon(copies);

        await AttemptAsync(copies[1], Mine, ageMs);

        Assert.True(HasWarnedOfAge(copies[1]));
    }

    [Fact]
    public async Task Replica_that_has_restarted_does_not_vouch_for_a_repeat()
    {
        await using var copies = TestCopies.Start(1);
        await AttemptAsync(copies[1], Mine, ageMs: 0);
        await copies[1].PutAsync("k", Theirs);
        await copies[1].StopAsync();
        copies[1].Begin();

        Assert.Equal(new RowOutcome.RetryRejected(), await AttemptAsync(copies[1], Mine, ageMs: 3_600_000));
    }

    private static bool HasWarnedOfAge(TestHolder node) =>
        node.Logged.Lines.Exists(line => line.Contains("the age that the client reported", StringComparison.Ordinal));

    /// <summary>Has the replicas' memory of attempts reach back further than any repeat waits.</summary>
    private static void PassHorizon(TestCopies copies) =>
        copies.Nodes.ToList().ForEach(node => node.Time.Passed = TimeSpan.FromMinutes(30));

    private static Task<RowOutcome> AttemptAsync(TestHolder node, string value, long ageMs, int? w = null)
    {
        var repetition = ageMs == 0 ? null : RetryInfo.Parse($"true; age={ageMs}; same-key");
        var attempt = WriteAttempt.Of(node.Table.Created, "k"u8.ToArray(), "key", repetition);
        return node.WriteAsync("k", Write(value, repetition), new RowOptions(W: w) { Attempt = attempt });
    }

    private static RequestedWrite Write(string? value, RetryInfo? repetition = null) =>
        value is null
            ? new RequestedWrite { Retry = repetition }
            : new RequestedWrite { Value = Encoding.UTF8.GetBytes(value), Retry = repetition };
}
