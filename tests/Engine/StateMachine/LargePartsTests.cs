using System.Collections.Immutable;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>Two stores get the same transactions. One clears ranges, and the other deletes them row by row.</summary>
public sealed class LargePartsTests
{
    private static readonly RowStoreOptions _options = new()
    {
        BlockCacheBytes = 4 << 20,
        WriteBufferBytes = 1 << 20,
        CountRunChanges = 64,
    };

    private static readonly string[] _tables = ["kv", "t", SystemTables.Leases];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void Results_events_and_history_equal_those_of_single_deletes() => Compare(seed: 0);

    [Fact, Long]
    public void Results_events_and_history_are_equal_for_many_seeds()
    {
        for (var seed = 1; seed <= 60; seed++)
        {
            Compare(seed);
        }
    }

    [Theory, InlineData(true), InlineData(false)]
    public void Write_inside_a_cleared_part_fails_the_transaction(bool writesFirst)
    {
        using var folder = new TemporaryFolder();
        using var store = RowStore.Open(folder.Path, _options);
        store.Do(Put("a", "old"));
        var put = new Operation.Put("kv", Bytes("a"), Bytes("new"), null);
        var clear = new Operation.DeleteRange("kv", default, default) { LargeParts = [default] };

        Assert.IsType<Outcome.Failed>(writesFirst ? store.Do(put, clear) : store.Do(clear, put));
        Assert.Equal("old", store.Value("a"));
    }

    [Fact]
    public void Nested_large_part_needs_format_9()
    {
        var known = new KnownSize(7, new TableSize(8, 9));
        var delete = new Operation.DeleteRange("t", Bytes("a"), Bytes("z"))
        {
            LargeParts = [new(Range("b", "c"), known)],
        };

        var encoded = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Choose([], [], [delete])));
        var entry = EntryOfFormat(9, time: 5, Later(9, encoded));

        Golden.Matches("entry-9-large-parts", entry);
    }

    private static void Compare(int seed)
    {
        using TemporaryFolder folder = new(),
            other = new();
        using var single = RowStore.Open(other.Path, _options);
        var bulk = RowStore.Open(folder.Path, _options);
        var random = new Random(seed);
        var mostRanges = 0L;
        try
        {
            CreateTable(single);
            CreateTable(bulk);
            for (var step = 1; step <= 60; step++)
            {
                // All are planned before any is applied, so their known sizes become outdated.
                var entries = Many(2, () => Many(random.Next(1, 4), () => NextTransaction(random)));
                var planned = entries.Select(entry => entry.Select(each => Plan(bulk, each)).ToList()).ToList();
                Assert.Equal(
                    entries.Select(entry => Apply(single, entry)).ToList(),
                    planned.ConvertAll(entry => Apply(bulk, entry))
                );
                mostRanges = Math.Max(mostRanges, bulk.Statistics.UnsettledRanges);
                bulk.Settle(random.Next(1, 4), long.MaxValue, Cancellation);
                if (step % 20 == 0)
                {
                    bulk.Dispose();
                    bulk = RowStore.Open(folder.Path, _options);
                    Assert.Equal(Everything(single), Everything(bulk));
                    foreach (var store in new[] { single, bulk })
                    {
                        store.Do(new Operation.Compact(store.Applied.Revision - 5));
                        store.SweepHistory(10_000, Cancellation);
                    }
                }
            }

            Assert.True(mostRanges > 1, $"seed {seed} has cleared too little");
        }
        finally
        {
            bulk.Dispose();
        }
    }

    private static void CreateTable(RowStore store)
    {
        store.Do(new Operation.GrantLease(10_000, null));
        const string Definition = """{"maxRows":9,"columns":[{"name":"n","type":"number","nullable":true}]}""";
        store.Do(Put("t", Definition, table: SystemTables.Tables));
        Assert.IsType<Outcome.Transacted>(store.Do(new Operation.DefineIndex("t", "i", ["n"], IsUnique: true)));

        // No range has this row, because clearing the index of an empty table takes a revision of its own.
        store.Do(Put("~", "{}", table: "t"));
    }

    private static ImmutableArray<T> Many<T>(int count, Func<T> next) =>
        [.. Enumerable.Range(0, count).Select(_ => next())];

    private static Transaction NextTransaction(Random random)
    {
        return new Transaction([], [Exists()], Branch(), Branch());

        byte[] Key() => [(byte)('a' + random.Next(16))];
        byte[] Bound(byte[] outermost) => random.Next(3) == 0 ? outermost : Key();
        Condition Exists() => Condition.OnNumber("kv", Key(), ConditionSubject.Exists, Comparison.Equal, 1);
        ImmutableArray<Operation> Branch() => Many(random.Next(10), Next);

        Operation Next()
        {
            var table = _tables[random.Next(2)];
            var (start, end) = (Bound([]), Bound(table == "t" ? Bytes("~") : []));
            var value = Bytes($$"""{"n":{{random.Next(60)}}}""");
            return random.Next(20) switch
            {
                0 or 1 or 2 => new Operation.DeleteRange(table, start, end),
                3 => new Operation.Delete(table, Key()),
                4 => new Operation.Get(table, Key()),
                5 => new Operation.Range(table, start, end, Limit: 4, Descending: random.Next(2) == 0),
                6 => new Operation.Range(table, start, end, Limit: 1, CountOnly: true),
                7 => new Operation.Choose([Exists()], Many(3, Next), Many(3, Next)),
                8 => new Operation.Put(table, default, value, null, KeyIsRevision: true),
                9 => new Operation.Put(table, Key(), value, null, new LeaseChoice(1, 0)),
                10 => new Operation.Put(table, Key(), value, null, new LeaseChoice(0, 5_000)),
                _ => new Operation.Put(table, Key(), value, null),
            };
        }
    }

    private static Transaction Plan(RowStore store, Transaction transaction)
    {
        using var rows = store.Read();
        return new RangePlanner(rows, Measure).Plan(transaction) ?? transaction;

        KnownSize? Measure(string table, KeyRange keys) =>
            rows.SizeOf(table, keys) is { Rows: not 2 } size ? new KnownSize(rows.Position.Revision, size) : null;
    }

    private static string Apply(RowStore store, IEnumerable<Transaction> transactions)
    {
        ReadOnlyMemory<byte>[] encoded = [.. transactions.Select(static each => EntryCodec.EncodeTransaction(each))];
        var entry = EntryCodec.ComposeEntryForVersion(EntryCodec.Format, new RequestId(1, 2), 100, encoded);
        return string.Join('\n', store.Apply(store.Applied.Index + 1, 1, entry).Select(DescribeNested));

        static string DescribeNested(Outcome outcome) =>
            outcome switch
            {
                Outcome.Transacted done => Describe(done with { Results = Flatten(done.Results) }),
                // Of two puts with equal values, an index with stale entries may name either as the duplicate.
                Outcome.Failed { Kind: FailureKind.UniqueViolation } failed => $"{failed with { Operation = 0 }}",
                _ => $"{outcome}",
            };

        static ImmutableArray<OperationResult> Flatten(ImmutableArray<OperationResult> results) =>
            [
                .. results.SelectMany(static each =>
                    each is OperationResult.Chosen inner ? Flatten(inner.Results) : [each]
                ),
            ];
    }

    private static List<string> Everything(RowStore store)
    {
        using var rows = store.Read();
        var now = rows.Position.Revision;
        var index = TableIndex.Of(rows, "t", now)[0];
        List<string> lines =
        [
            .. _tables.Select(table => $"{rows.SizeOf(table)}"),
            .. rows.RowsOfLease(1).Select(static row => row.Table + Text(row.Key)),
            .. rows.Range(index.Entries, KeyRange.All, now)
                .Where(entry => index.IsEntryOf(entry.Key.Span, index.RowOf(entry, rows, "t", now)))
                .Select(static entry => Text(entry.Value)),
        ];
        using var changes = rows.Changes(new ChangePosition(rows.OldestRevision + 1));
        while (changes.NextTransaction())
        {
            var revision = changes.Revision;
            lines.AddRange(_tables.SelectMany(table => rows.Range(table, KeyRange.All, revision)).Select(Describe));
            var counted = Range("c", "n");
            lines.Add(
                $"{revision}: {rows.CountFromIndex("kv", counted, revision) ?? rows.Count("kv", counted, revision)}"
            );
            while (changes.NextChange())
            {
                if (Text(changes.Table.ToArray()) != SystemTables.Indexes)
                {
                    lines.Add($"{changes.Kind} {Describe(changes.ReadBefore())} > {Describe(changes.ReadAfter())}");

                    // A feed may resume after any event.
                    using var rest = rows.Changes(changes.Position);
                    var hasNext = rest.NextTransaction() && rest.NextChange() && rest.Table[0] != '$';
                    lines.Add(hasNext ? Text(rest.Key.ToArray()) : "");
                }
            }
        }

        return lines;
    }
}
