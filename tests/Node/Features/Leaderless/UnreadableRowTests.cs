using System.Text;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>No stored row ends a node, or fails another row.</summary>
public sealed class UnreadableRowTests
{
    private const string Merged = """{"key":"given","leaderless":{},"conflicts":"merge"}""";

    private static readonly RowOptions _alone = new(W: 1, R: 1);
    private static readonly RowOptions _all = new(W: RowOptions.All, R: RowOptions.All);

    [Fact]
    public async Task Update_beside_a_later_delete_keeps_the_merged_row()
    {
        await using var copies = TestCopies.Start(2, Merged);
        await copies[1].PutAsync("a", """{"n":1}""", _all);
        copies[2].IsAway = true;
        await copies[1].PutAsync("a", """{"n":2}""", _alone);
        copies[2].Time.Ahead = TimeSpan.FromSeconds(1);
        await copies[2].DeleteAsync("a", _alone);
        copies[2].IsAway = false;

        Assert.Equal("""{"n":2}""", await copies[2].ValueAsync("a", _all));
        await copies.SweepAsync(1);
        Assert.All(await copies[1].StatesAsync(), state => Assert.Equal(1, state!.Rows));
    }

    [Fact]
    public async Task Merged_row_that_was_stored_without_a_head_shows_its_update()
    {
        await using var copies = TestCopies.Start(1, Merged);
        var head = new ReplicaValue(1, 1, 0, default).Encode();
        var first = MergedRow.None.Write(Stamp.At(1, 1), """{"n":1}"""u8.ToArray(), head);
        var both = first
            .Write(Stamp.At(2, 1), """{"n":2}"""u8.ToArray(), head)
            .Merge(first.Write(Stamp.At(3, 2), null));
        Assert.True(both.Head.IsEmpty);
        await StoreAsync(copies[1], "a", ReplicaRecord.Encode(RowVersions.Of(both)));

        Assert.Equal("""{"n":2}""", await copies[1].ValueAsync("a"));
        Assert.Equal(2, Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("a", """{"n":3}""")).Row.Version);
        Assert.Equal("""{"n":3}""", await copies[1].ValueAsync("a"));
    }

    [Theory]
    [InlineData("newest", "01")]
    [InlineData("newest", "010100FFFFFFFFFFFFFF7F010000000000000055")]
    [InlineData("record", "0102FFFF")]
    [InlineData("merge", "0103010000")]
    [InlineData("merge", "0963")]
    public async Task Unreadable_row_fails_alone_is_counted_and_can_be_replaced(string rule, string record)
    {
        await using var copies = TestCopies.Start(2, $$"""{"key":"given","leaderless":{},"conflicts":"{{rule}}"}""");
        await copies[1].PutAsync("sound", "{}", _all);
        foreach (var node in copies.Nodes)
        {
            await StoreAsync(node, "put", Convert.FromHexString(record));
            await StoreAsync(node, "deleted", Convert.FromHexString(record));
        }

        Assert.IsType<RowOutcome.Unreadable>(await copies[1].GetAsync("put"));
        Assert.Equal(1, copies[1].Node.Metrics.Unreadable.Count);
        var (page, _) = await copies[1]
            .Node.Pages.ReadAsync(
                copies[1].Table,
                KeyRange.All,
                descending: false,
                _all,
                TestContext.Current.CancellationToken
            );
        Assert.Equal("sound"u8.ToArray(), Assert.Single(page!.Rows).Key);
        await copies.SweepAsync(3);
        Assert.All(await copies[1].StatesAsync(), state => Assert.Equal(3, state!.Rows));

        Assert.IsType<RowOutcome.Written>(await copies[1].PutAsync("put", """{"n":1}"""));
        Assert.IsType<RowOutcome.Removed>(await copies[1].DeleteAsync("deleted"));
        Assert.Equal("""{"n":1}""", await copies[2].ValueAsync("put", _alone));
        Assert.Null(await copies[2].ValueAsync("deleted", _alone));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Patch_of_an_unreadable_row_fails_as_its_read_does(bool makesMissingRow)
    {
        await using var copies = TestCopies.Start(2, Merged);
        foreach (var node in copies.Nodes)
        {
            await StoreAsync(node, "a", [1, 3, 9]);
        }

        var patch = new RequestedWrite { Steps = [new RowStep(StepKind.Patch, "", """{"n":1}"""u8.ToArray())] };
        patch = makesMissingRow ? patch with { Defaults = "{}"u8.ToArray() } : patch;

        Assert.IsType<RowOutcome.Unreadable>(await copies[1].WriteAsync("a", patch));
        Assert.IsType<RowOutcome.Unreadable>(await copies[1].GetAsync("a", _all));
        Assert.Equal(!makesMissingRow, await copies[1].WriteAsync("missing", patch) is RowOutcome.Absent);
    }

    [Fact]
    public async Task Sound_copy_replaces_an_unreadable_one()
    {
        await using var copies = TestCopies.Start(2, Merged);
        await copies[1].PutAsync("a", """{"n":1}""", _all);
        await StoreAsync(copies[2], "a", [1, 3, 9]);

        Assert.Equal("""{"n":1}""", await copies[2].ValueAsync("a", _all));
        Assert.Equal("""{"n":1}""", await copies[2].ValueAsync("a", _alone));
    }

    private static async Task StoreAsync(TestHolder node, string key, byte[] record)
    {
        var copy = await node.Node.Local.OpenAsync(node.Table.Created);
        await copy.WriteAsync([
            new ReplicaWrite(StorageKeys.Of(node.Table.Created, Encoding.UTF8.GetBytes(key)), _ => record),
        ]);
    }
}
