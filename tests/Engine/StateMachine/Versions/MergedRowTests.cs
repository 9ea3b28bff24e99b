using System.Text;
using System.Text.Json;
using CsCheck;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Tests.StateMachine.Versions;

/// <summary>
/// Columns that several write come to the same in whatever order, grouping and number of times they tell each other.
/// </summary>
public sealed class MergedRowTests
{
    private const int Writers = 3;

    private static readonly Dictionary<string, ColumnRule> _rules = new()
    {
        ["stock"] = ColumnRule.Sum,
        ["tags"] = ColumnRule.Set,
        ["sizes"] = ColumnRule.Map,
    };

    /// <summary>A writer changes its row, removes it, or hears of another's.</summary>
    private static readonly Gen<(int Who, int What, int Other, int Clock)[]> _steps = Gen.Select(
        Gen.Int[0, Writers - 1],
        Gen.Int[0, 7],
        Gen.Int[0, Writers - 1],
        Gen.Int[0, 3]
    ).Array[1, 30];

    [Fact]
    public void Order_grouping_and_repetition_do_not_matter() =>
        _steps
            .Seeded()
            .Sample(static steps =>
            {
                var rows = Run(steps);
                var merged = rows[0].Merge(rows[1]).Merge(rows[2]);
                Same(merged, rows[0].Merge(rows[1].Merge(rows[2])));
                Same(merged, rows[2].Merge(rows[1]).Merge(rows[0]));
                Same(merged, merged.Merge(merged).Merge(rows[1]).Merge(rows[0]));
            });

    [Fact]
    public void Written_merged_row_is_read_back() =>
        _steps
            .Seeded()
            .Sample(static steps =>
                Assert.All(
                    Run(steps).Where(row => row.Seen.Origins.Length > 0),
                    row => Same(row, ReplicaRecord.Read(ReplicaRecord.Encode(RowVersions.Of(row))).Merged!)
                )
            );

    [Fact]
    public void Each_column_comes_together_by_its_rule()
    {
        var first = MergedRow.None.Write(
            Stamp.At(1, 1),
            Row("""{"stock":10,"tags":["a","b"],"sizes":{"s":1,"m":1},"note":"x"}"""),
            default,
            _rules
        );
        var eu = first.Write(
            Stamp.At(2, 1),
            Row("""{"stock":9,"tags":["a","c"],"sizes":{"s":2},"note":"x"}"""),
            default,
            _rules
        );
        var us = first.Write(
            Stamp.At(3, 2),
            Row("""{"stock":8,"tags":["a","b","d"],"sizes":{"s":1,"m":1,"l":3},"note":"y"}"""),
            default,
            _rules
        );
        Assert.Equal("""{"note":"y","sizes":{"l":3,"s":2},"stock":7,"tags":["a","c","d"]}""", Show(eu.Merge(us)));
        Assert.Equal(Show(eu.Merge(us)), Show(us.Merge(eu)));
    }

    [Fact]
    public void An_update_beats_a_delete_but_only_one_that_did_not_know_of_it()
    {
        var first = MergedRow.None.Write(Stamp.At(1, 1), Row("""{"note":"x","other":1}"""));
        var removed = first.Write(Stamp.At(5, 1), null);
        Assert.False(first.Merge(removed).Exists);
        Assert.Equal(
            """{"note":"y","other":1}""",
            Show(removed.Merge(first.Write(Stamp.At(2, 2), Row("""{"note":"y","other":1}"""))))
        );
        Assert.Equal("""{"new":1}""", Show(removed.Write(Stamp.At(6, 1), Row("""{"new":1}""")).Merge(first)));
    }

    private static MergedRow[] Run((int Who, int What, int Other, int Clock)[] steps)
    {
        var rows = Enumerable.Repeat(MergedRow.None, Writers).ToArray();
        foreach (var (who, what, other, clock) in steps)
        {
            var row = rows[who];
            var stamp = Stamp.At(
                Math.Max(clock, row.Seen.Origins.Select(origin => origin.Number).DefaultIfEmpty().Max() + 1),
                (ulong)who + 1
            );
            rows[who] = what switch
            {
                < 4 => row.Write(
                    stamp,
                    Row(
                        $$"""{"stock":{{clock}},"tags":[{{what}},{{other}}],"sizes":{"{{what}}":{{clock}},"x":{{other}}},"note":{{clock}}}"""
                    ),
                    default,
                    _rules
                ),
                4 => row.Write(stamp, null),
                _ => row.Merge(rows[other]),
            };
        }

        return rows;
    }

    private static void Same(MergedRow one, MergedRow other)
    {
        Assert.Equal(one.Seen, other.Seen);
        Assert.Equal(ReplicaRecord.Encode(RowVersions.Of(one)), ReplicaRecord.Encode(RowVersions.Of(other)));
        Assert.Equal(Show(one), Show(other));
    }

    private static byte[] Row(string json) => Encoding.UTF8.GetBytes(json);

    private static string Show(MergedRow row)
    {
        var text = row.Exists ? Encoding.UTF8.GetString(RowVersions.Of(row).Newest!.Content.Span) : "-";
        using var json = row.Exists ? JsonDocument.Parse(text) : null;
        return text;
    }
}
