using System.Text;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Merged rows on copies that write side by side.</summary>
public sealed class MergedValueTests
{
    private const string Tags = """{"name":"tags","nullable":false,"type":"array","merge":"set","default":[]}""";
    private const string Stock =
        """{"name":"stock","nullable":false,"type":"number","merge":"sum","default":10,"earlier":10}""";

    private static readonly RowOptions _alone = new(W: 1, R: 1);
    private static readonly RowOptions _all = new(W: RowOptions.All, R: RowOptions.All);

    [Fact]
    public async Task Copy_that_was_set_back_and_is_alone_undoes_none_of_its_adds()
    {
        await using var copies = Start(3, Stock, Tags);
        var add = new RequestedWrite
        {
            Steps = [new RowStep(StepKind.Add, "stock", "1"u8.ToArray())],
            Defaults = Encoding.UTF8.GetBytes(Row(10)),
        };
        await copies[3].WriteAsync("k", add, _all);
        var setBack = await copies[3].SaveFolderAsync();
        await copies[3].WriteAsync("k", add, _all);
        await copies[3].WriteAsync("k", add, _all);

        copies[1].IsAway = copies[2].IsAway = copies[3].IsAway = true;
        await setBack();
        Assert.IsType<RowOutcome.Written>(await copies[3].WriteAsync("k", add, _alone));
        copies[1].IsAway = copies[2].IsAway = copies[3].IsAway = false;

        await copies[1].HasAsync("k", Row(14));
    }

    [Fact]
    public async Task Set_back_copy_in_a_majority_undoes_no_add_that_a_third_has()
    {
        await using var copies = Start(3, Stock, Tags);
        RequestedWrite Add(int amount) =>
            new()
            {
                Steps = [new RowStep(StepKind.Add, "stock", Encoding.UTF8.GetBytes($"{amount}"))],
                Defaults = Encoding.UTF8.GetBytes(Row(0)),
            };
        await copies[3].WriteAsync("k", Add(1), _all);
        copies[1].IsAway = true;
        var setBack = await copies[3].SaveFolderAsync();
        Assert.IsType<RowOutcome.Written>(await copies[3].WriteAsync("k", Add(10)));

        copies[2].IsAway = true;
        await setBack();
        copies[1].IsAway = false;
        Assert.IsType<RowOutcome.Written>(await copies[3].WriteAsync("k", Add(100)));
        copies[2].IsAway = false;

        await copies[2].HasAsync("k", Row(111));
    }

    [Fact]
    public async Task Four_clients_that_add_1_for_25_times_get_100()
    {
        await using var copies = Start(3, Stock, Tags);
        await copies[1].PutAsync("put", Row(0), _all);
        var add = new RequestedWrite
        {
            Steps = [new RowStep(StepKind.Add, "stock", "1"u8.ToArray())],
            Defaults = Encoding.UTF8.GetBytes(Row(10)),
        };
        await Task.WhenAll(
            Enumerable
                .Range(0, 4)
                .Select(async client =>
                {
                    var node = copies[(client % 3) + 1];
                    for (var time = 0; time < 25; time++)
                    {
                        Assert.IsType<RowOutcome.Written>(await node.WriteAsync("added", add));
                        var read = Assert.IsType<RowOutcome.Found>(await node.GetAsync("put"));
                        using var row = System.Text.Json.JsonDocument.Parse(read.Row.Value);
                        var next = Row(row.RootElement.GetProperty("stock").GetInt32() + 1);
                        Assert.IsType<RowOutcome.Written>(await node.PutAsync("put", next, context: read.Context));
                    }
                })
        );

        Assert.Equal(Row(100), await copies[2].ValueAsync("put"));
        Assert.Equal(Row(110), await copies[2].ValueAsync("added"));
    }

    [Fact]
    public async Task Put_counts_against_the_context_of_its_read()
    {
        await using var copies = Start(3, Stock, Tags);
        await copies[1].PutAsync("a", Row(10, "egg", "tea"));
        var context = Assert.IsType<RowOutcome.Found>(await copies[2].GetAsync("a")).Context;

        await copies[1].PutAsync("a", Row(9, "tea", "jam"), context: context);
        await copies[2].PutAsync("a", Row(9, "egg", "tea", "milk"), context: context);

        Assert.Equal(Row(8, "jam", "milk", "tea"), await copies[3].ValueAsync("a"));
        Assert.IsType<RowOutcome.WrongContext>(await copies[1].PutAsync("b", Row(1), context: context));
    }

    [Fact]
    public async Task Puts_with_majorities_and_no_context_set_the_sum()
    {
        await using var copies = Start(3, Stock, Tags);
        foreach (var key in Enumerable.Range(0, 10).Select(key => $"{key}"))
        {
            await Task.WhenAll(copies.Nodes.Select(node => node.PutAsync(key, Row(10))));
            Assert.Equal(Row(10), await copies[1].ValueAsync(key));
            await Task.WhenAll(copies.Nodes.Select(node => node.PutAsync(key, Row(9))));
            Assert.Equal(Row(9), await copies[1].ValueAsync(key));
        }
    }

    [Fact]
    public async Task Rows_made_anew_and_added_defaults_count_once()
    {
        await using var copies = Start(2, Tags);
        await copies[1].PutAsync("grown", """{"tags":[]}""", _all);
        copies.Define(Definition(Stock, Tags));
        await copies[1].PutAsync("anew", Row(10, "old"), _all);
        await copies[1].DeleteAsync("anew", _all);

        copies[2].IsAway = true;
        foreach (var node in copies.Nodes)
        {
            await node.PutAsync("anew", Row(1), _alone);
            await node.PutAsync("grown", Row(9), _alone);
        }

        copies[2].IsAway = false;
        Assert.Equal(
            (Row(2), Row(8)),
            (await copies[1].ValueAsync("anew", _all), await copies[1].ValueAsync("grown", _all))
        );
        var record = copies[1].Node.Local.Open().Find(StorageKeys.Of(copies[1].Table.Created, "anew"u8));
        Assert.True(ReplicaRecord.Read(record).Merged!.IsBranched);
    }

    [Fact]
    public async Task Expired_and_deleted_values_do_not_return_with_another_row()
    {
        await using var copies = Start(2, Stock, Tags);
        copies[2].IsAway = true;
        await copies[1].PutAsync("expired", Row(5, "gone"), _alone, ttlMs: 3_600_000);
        await copies[1].PutAsync("deleted", Row(5, "gone"), _alone);
        await copies[1].DeleteAsync("deleted", _alone);
        copies[1].Time.Ahead = copies[2].Time.Ahead = TimeSpan.FromHours(2);
        await copies[2].PutAsync("expired", Row(1, "new"), _alone);
        await copies[2].PutAsync("deleted", Row(1, "new"), _alone);

        copies[2].IsAway = false;
        Assert.Equal(Row(1, "new"), await copies[1].ValueAsync("expired", _all));
        Assert.Equal(Row(1, "new"), await copies[1].ValueAsync("deleted", _all));
    }

    [Fact]
    public async Task Forms_with_and_without_branches_come_together()
    {
        await using var copies = Start(2, Stock, Tags);
        copies[2].IsAway = true;
        var first = await StoreUnbranchedAsync(MergedRow.None, Row(10, "tea"), time: 1, copies[1], copies[2]);
        await StoreUnbranchedAsync(first, Row(9, "tea", "jam"), time: 2, copies[1]);
        await copies[2].PutAsync("a", Row(9), _alone);

        copies[2].IsAway = false;
        Assert.Equal(Row(8, "jam"), await copies[1].ValueAsync("a", _all));

        static async Task<MergedRow> StoreUnbranchedAsync(
            MergedRow row,
            string value,
            uint time,
            params TestHolder[] nodes
        )
        {
            var table = nodes[0].Table;
            var edit = new MergedEdit(row, new Stamp(1000 + time, Origin: 7, Number: time), table.Definition.Forms);
            edit.Put(Encoding.UTF8.GetBytes(value), null);
            row = edit.End(
                new ReplicaValue(Created: 1, Writes: time, TtlMs: 0, Value: default).Encode(),
                mayBranch: false
            );
            var record = ReplicaRecord.EncodeWithinLimits(RowVersions.Of(row), RowVersions.Of(row), false)!;
            foreach (var node in nodes)
            {
                await node.Node.Local.OpenAsync(table.Created);
                await node
                    .Node.Local.Open()
                    .ApplyAsync([new ReplicaWrite(StorageKeys.Of(table.Created, "a"u8), _ => record)]);
            }

            Assert.False(row.IsBranched);
            return row;
        }
    }

    [Fact]
    public async Task Context_that_is_ahead_of_the_copies_waits_for_them()
    {
        await using var copies = Start(2, Stock, Tags);
        copies[2].IsAway = true;
        await copies[1].PutAsync("a", Row(10, "tea"), _alone);
        var context = Assert.IsType<RowOutcome.Found>(await copies[1].GetAsync("a", _alone)).Context;
        Assert.IsType<RowOutcome.BehindContext>(await copies[2].PutAsync("a", Row(9), _alone, context: context));

        copies[2].IsAway = false;
        await Eventually.HoldsAsync(
            "n2 has caught up with the context",
            async () => await copies[2].PutAsync("a", Row(9), _alone, context: context) is not RowOutcome.BehindContext
        );

        Assert.Equal(Row(9), await copies[1].ValueAsync("a", _all));
    }

    [Fact]
    public async Task Deleted_and_expired_merged_rows_are_forgotten()
    {
        await using var copies = Start(2, Stock, Tags);
        await copies[1].PutAsync("expired", Row(5, "gone"), ttlMs: 3_600_000);
        await copies[1].PutAsync("deleted", Row(5, "gone"));
        await copies[1].DeleteAsync("deleted");
        copies[1].Time.Ahead = copies[2].Time.Ahead = TimeSpan.FromHours(2);

        await copies.ForgetAsync();
        await copies[2].PutAsync("deleted", Row(1));
        Assert.Equal((Row(1), null), (await copies[1].ValueAsync("deleted"), await copies[1].ValueAsync("expired")));
    }

    [Theory, Long]
    [InlineData("number", "7", "sum", "10", "8", "8", "9")]
    [InlineData("sum", "7", "sum", "10", "8", "8", "9")]
    [InlineData("string", "\"old\"", "sum", "10", "11", "11", "12")]
    [InlineData("array", "[1,2]", "set", "[9]", "[1,2,3]", "[2,4]", "[2,3,4]")]
    [InlineData("map", """{"a":1}""", "set", "[9]", "[3,9]", "[9]", "[3,9]")]
    [InlineData("object", """{"a":1,"b":1}""", "map", "{}", """{"a":2,"b":1}""", """{"a":1}""", """{"a":2}""")]
    [InlineData("sum", "7", "number", "10", "8", "7", "8")]
    [InlineData("set", "[1]", "array", "[]", "[1]", "[1]", "[1]")]
    public async Task Column_that_returns_with_another_rule_goes_on_as_shown(
        string before,
        string old,
        string after,
        string earlier,
        string one,
        string other,
        string merged
    )
    {
        await using var copies = Start(2, Column(before, "null"));
        await copies[1].PutAsync("a", $$"""{"x":{{old}}}""", _all);
        copies.Define(Definition(Column(after, earlier)));

        copies[2].IsAway = true;
        foreach (var (node, value) in copies.Nodes.Zip([one, other]))
        {
            var read = Assert.IsType<RowOutcome.Found>(await node.GetAsync("a", _alone));
            await node.PutAsync("a", $$"""{"x":{{value}}}""", _alone, context: read.Context);
        }

        copies[2].IsAway = false;
        Assert.Equal($$"""{"x":{{merged}}}""", await copies[1].ValueAsync("a", _all));

        static string Column(string kind, string earlier)
        {
            var type = kind switch
            {
                "sum" => "\"number\",\"merge\":\"sum\"",
                "set" => "\"array\",\"merge\":\"set\"",
                "map" => "\"object\",\"merge\":\"map\"",
                _ => $"\"{kind}\"",
            };
            var added = earlier == "null" ? "" : $",\"default\":{earlier},\"earlier\":{earlier}";
            return $$"""{"name":"x","nullable":false,"type":{{type}}{{added}}}""";
        }
    }

    private static string Definition(params string[] columns) =>
        $$"""{"key":"given","leaderless":{},"conflicts":"merge","columns":[{{string.Join(',', columns)}}]}""";

    private static string Row(int stock, params string[] tags) =>
        $$"""{"stock":{{stock}},"tags":[{{string.Join(',', tags.Select(tag => $"\"{tag}\""))}}]}""";

    private static TestCopies Start(int count, params string[] columns) => TestCopies.Start(count, Definition(columns));
}
