using RaftCluster.StateMachine;

namespace RaftCluster.Tests.StateMachine;

/// <summary>The conditions of a transaction that are about ranges share one walk.</summary>
public sealed class RangeConditionsTests
{
    private static readonly string[] _tables = ["a", "b"];

    [Fact]
    public void Shared_walk_decides_as_one_walk_for_each_does()
    {
        var random = new Random(1);
        for (var run = 0; run < 2000; run++)
        {
            var rows = new Rows([.. Enumerable.Range(1, 12).Where(_ => random.Next(3) > 0)]);
            var conditions = Enumerable.Range(0, random.Next(2, 8)).Select(_ => Draw(random)).ToList();
            var ranges = RangeConditions.Of(new Transaction([], [.. conditions], [], []), rows)!;

            Assert.Equal(
                conditions.Select(condition => ConditionEvaluation.IsTrue(condition, rows)),
                conditions.Select(ranges.IsTrue)
            );
        }
    }

    [Fact]
    public void Overlapping_and_nested_conditions_read_each_row_once()
    {
        var rows = new Rows([.. Enumerable.Range(1, 200)]);
        var written = Condition.OnNumber("a", Key(1), ConditionSubject.Revision, Comparison.Greater, 0);
        var conditions = Enumerable
            .Range(1, 100)
            .Select(at => written with { Key = Key(at), End = Key(at + 101) })
            .ToList();
        var nested = conditions.Skip(50).Select(static Operation (one) => new Operation.Choose([one], [], []));
        var ranges = RangeConditions.Of(new Transaction([], [.. conditions.Take(50)], [.. nested], []), rows)!;

        Assert.All(conditions, condition => Assert.True(ranges.IsTrue(condition)));
        Assert.Equal(200, rows.Walked);
    }

    private static byte[] Key(int number) => [(byte)number];

    private static Condition Draw(Random random)
    {
        var table = _tables[random.Next(2)];
        var key = Key(random.Next(1, 14));
        var comparison = (Comparison)random.Next(1, 7);
        var condition =
            random.Next(2) == 0
                ? Condition.OnValue(table, key, comparison, Key(random.Next(14)))
                : Condition.OnNumber(table, key, ConditionSubject.Revision, comparison, random.Next(14));
        return condition with { End = random.Next(4) == 0 ? ReadOnlyMemory<byte>.Empty : Key(random.Next(1, 14)) };
    }

    /// <summary>The table "a", in which a row's number is its key, its value and its revision.</summary>
    private sealed class Rows(int[] numbers) : IRowLookup
    {
        public int Walked { get; private set; }

        public RowMetadata GetMetadata(string table, ReadOnlySpan<byte> key) =>
            Find(table, key) is { } row ? new RowMetadata(row.Revision, row.Created, row.Version, 0) : RowMetadata.None;

        public Row? Find(string table, ReadOnlySpan<byte> key) =>
            table == "a" && numbers.Contains(key[0]) ? RowOf(key[0], withValue: true) : null;

        public IEnumerable<Row> Scan(string table, KeyRange range, bool descending = false, bool withValues = true)
        {
            var end = range.End.IsEmpty ? int.MaxValue : range.End.Span[0];
            foreach (var number in numbers.Where(one => table == "a" && one >= range.Start.Span[0] && one < end))
            {
                Walked++;
                yield return RowOf(number, withValues);
            }
        }

        private static Row RowOf(int number, bool withValue) =>
            new(Key(number), withValue ? Key(number) : [], null, number, number, 1, 0);
    }
}
