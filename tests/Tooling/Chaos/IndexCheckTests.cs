using RaftCluster.Chaos.Checks;
using RaftCluster.Chaos.History;
using RaftCluster.Chaos.Indexes;

namespace RaftCluster.Tests.Chaos;

public sealed class IndexCheckTests
{
    private static readonly Dictionary<char, ListedRow> _rows = new()
    {
        ['a'] = new("a", """{"age":10}""", 1),
        ['b'] = new("b", """{"age":9}""", 2),
        ['c'] = new("c", """{"age":10}""", 3),
    };

    [Theory]
    [InlineData("bac", 0)]
    [InlineData("ba", 1)]
    [InlineData("bca", 1)]
    [InlineData("bacc", 1)]
    public void An_index_must_show_the_rows_of_the_scan_in_its_order(string shown, int violations)
    {
        Operation[] lists = [List("age", shown, 5), List(IndexCheck.Scan, "abc", 5), List(IndexCheck.Scan, "a", 1)];

        Assert.Equal(violations, IndexCheck.ReadsEqualScans(IndexCheck.Pairs(lists)).Count());
    }

    [Fact]
    public void A_swap_is_no_duplicate_but_a_second_claim_is()
    {
        FeedRecord[] feed =
        [
            Event(1, ("a", "x"), ("b", "y")),
            Event(2, ("a", "y"), ("b", "x")),
            Event(3, ("c", "x")),
            Event(4, ("c", "z")),
        ];

        var found = Assert.Single(IndexCheck.ValuesAreUnique(feed));

        Assert.Equal((Promise.UniqueValuesAreUnique, "'x' at revision 3"), (found.Promise, found.Subject));
    }

    [Fact]
    public void A_row_may_have_given_its_value_up_in_compacted_revisions() =>
        Assert.Empty(IndexCheck.ValuesAreUnique([Event(1, ("a", "x")), Event(3, ("b", "x")) with { Consumer = 2 }]));

    [Theory]
    [InlineData(Workload.Indexed, 1, 0)]
    [InlineData(Workload.Indexed, 2, 1)]
    [InlineData(Workload.Table, 1, 1)]
    public void A_feed_may_pass_over_a_revision_only_if_an_index_may_have_made_it(string workload, long row, int gaps)
    {
        var read = List("age", "", 3) with { Workload = workload, Rows = [new("a", "{}", row)] };

        Assert.Equal(gaps, FeedCheck.Judge([Event(1, ("a", "x")), Event(3, ("b", "y"))], [read]).Count());
    }

    private static Operation List(string way, string keys, long revision) =>
        new()
        {
            Workload = Workload.Indexed,
            Process = 1,
            Node = "n1",
            Kind = OperationKind.List,
            Key = way,
            Begin = 0,
            End = 1,
            Outcome = RaftCluster.Chaos.History.Outcome.Ok,
            Revision = revision,
            Rows = [.. keys.Select(key => _rows[key])],
        };

    private static FeedRecord Event(long revision, params (string Key, string Email)[] puts) =>
        new()
        {
            Consumer = 1,
            Node = "n1",
            At = 0,
            Revision = revision,
            Hash = "",
            Changes = [.. puts.Select(put => new FeedChange("insert", IndexedTable.Name, put.Key, put.Email))],
        };
}
