using System.Collections.Immutable;
using System.Text;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Tests.StateMachine;

public sealed class ThreeWayMergeTests
{
    // The column's rule, the base, the device's value, the stored row, and the result without and with wins.
    [Theory]
    [InlineData("newest", "1", "2", "1.0", "2", "2")]
    [InlineData("newest", "1", "2", "2.0", "same", "same")]
    [InlineData("newest", "1", "2", "3", "conflict c", "2")]
    [InlineData("newest", "1", "1.0", "3", "same", "same")]
    [InlineData("newest", "no row", "2", "3", "conflict c", "2")]
    [InlineData("newest", "no row", "2", "null", "2", "2")]
    [InlineData("newest", "no row", "null", "3", "same", "same")]
    [InlineData("newest", "1", "2", "no row", "conflict", "2")]
    [InlineData("newest", "1", "no row", "1", "deleted", "deleted")]
    [InlineData("newest", "1", "no row", "3", "conflict c", "deleted")]
    [InlineData("newest", "1", "no row", "no row", "same", "same")]
    [InlineData("newest", "7", "2", "lacking", "2", "2")]
    [InlineData("newest", "lacking", "no row", "7", "deleted", "deleted")]
    [InlineData("newest", "lacking", "no row", "3", "conflict c", "deleted")]
    [InlineData("newest", "lacking", "lacking", "3", "same", "same")]
    [InlineData("sum", "10", "9.9", "0.3", "0.2", "0.2")]
    [InlineData("sum", "-1", "1", "1", "3", "3")]
    [InlineData("sum", "no row", "1", "1", "2", "2")]
    [InlineData("sum", "7", "8", "lacking", "8", "8")]
    [InlineData("sum", "lacking", "8", "10", "11", "11")]
    [InlineData("sum", "0", "1", "1e2000", "unfit", "unfit")]
    [InlineData("set", "[1,2]", "[2,3,3]", "[4,1.0,2]", "[4,2,3]", "[4,2,3]")]
    [InlineData("set", "[1,2]", "[1,2,3]", "[2]", "[2,3]", "[2,3]")]
    [InlineData("set", "[1,2]", "no row", "[2,1]", "deleted", "deleted")]
    [InlineData("map", "{'a':1,'b':1}", "{'a':2}", "{'a':1,'b':1,'x':1}", "{'a':2,'x':1}", "{'a':2,'x':1}")]
    [InlineData("map", "{'a':1}", "{'a':2}", "{'a':3,'x':1}", "conflict c", "{'a':2,'x':1}")]
    [InlineData("map", "{'a':1}", "{}", "{'a':3}", "conflict c", "{}")]
    public void Column_is_merged_by_its_rule(
        string rule,
        string seen,
        string value,
        string stored,
        string plain,
        string wins
    )
    {
        Assert.True(ColumnRules.TryParse(rule, out var parsed));
        var merge = new ThreeWayMerge(
            [new TableColumn("c", parsed, byte.MaxValue, Bytes("7"), Bytes("7"), false)],
            RowOf(seen),
            RowOf(value)
        );

        Assert.Equal(
            (plain, wins),
            (Show(merge.MergeInto(RowOf(stored), false)), Show(merge.MergeInto(RowOf(stored), true)))
        );
    }

    [Theory]
    [InlineData("{'a':1,'b':1}", "{'a':2,'n':null}", "{'x':1,'a':1,'b':1}", "{'x':1,'a':2,'n':null}")]
    [InlineData("{'a':1,'b':1}", "{}", "{'a':2,'b':2}", "conflict a b")]
    [InlineData("{'a':1}", "", "{'a':1,'x':1}", "conflict x")]
    [InlineData("{'a':1}", "{'a':2}", "{'\\ud800':1}", "unfit")]
    public void Members_of_a_row_without_columns_are_plain(string seen, string value, string stored, string result) =>
        Assert.Equal(
            result,
            Show(
                new ThreeWayMerge(default(ImmutableArray<TableColumn>), Bytes(seen), Bytes(value)).MergeInto(
                    Bytes(stored),
                    false
                )
            )
        );

    private static byte[] Bytes(string json) => Encoding.UTF8.GetBytes(json.Replace('\'', '"'));

    private static byte[] RowOf(string column) =>
        column switch
        {
            "no row" => [],
            "lacking" => Bytes("{}"),
            _ => Bytes($"{{'c':{column}}}"),
        };

    private static string Show(MergeResult result) =>
        result switch
        {
            MergeResult.Changed { Value.IsEmpty: true } => "deleted",
            MergeResult.Changed changed => Encoding.UTF8.GetString(changed.Value.Span).Replace('"', '\'') is var row
            && row.StartsWith("{'c':", StringComparison.Ordinal)
                ? row[5..^1]
                : row,
            MergeResult.Conflict conflict => string.Join(' ', ["conflict", .. conflict.Columns]),
            MergeResult.Unfit => "unfit",
            _ => "same",
        };
}
