using System.Text;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>The fast paths of an index's build give what the general ones give.</summary>
public sealed class IndexFillTests
{
    private const int Rows = 1500;
    private const string Definition = """
        {"columns":[{"name":"n","type":"number","nullable":true},{"name":"é","type":"string","nullable":true}]}
        """;

    private static readonly RowStoreOptions _options = new() { BlockCacheBytes = 4 << 20, WriteBufferBytes = 1 << 20 };

    // A condition sends a step through the overlay.
    private static readonly Condition _always = Condition.OnNumber(
        "kv",
        Bytes("absent"),
        ConditionSubject.Exists,
        Comparison.Equal,
        0
    );

    public static TheoryData<int> Seeds => [.. Enumerable.Range(0, 12)];

    [Theory, MemberData(nameof(Seeds))]
    public void Steps_give_the_same_state_with_and_without_an_overlay(int seed)
    {
        var random = new Random(seed);
        using var folder = new TemporaryFolder();
        using var direct = RowStore.Open(folder.Sub("direct"), _options);
        using var general = RowStore.Open(folder.Sub("general"), _options);
        var index = Begin(direct, unique: seed % 2 == 0);
        Begin(general, unique: seed % 2 == 0);
        var (sorted, readAt) = (SortedEntries(direct, index), direct.Applied.Revision);

        for (var at = 0; at < Rows; at += 50)
        {
            // A new leader may repeat entries. Only few seeds get values that a row has already.
            var entries = sorted[Math.Max(0, at - random.Next(10))..(at + 50)];
            var step = Transaction.Of(new Operation.FillIndex("t", index.Id, readAt, [.. entries], at + 50 == Rows));
            var (before, after) = (Writes(at, random.Next(4)), Writes(at, random.Next(2)));
            Apply(Writes(at, at == 500 ? 700 : 5));
            Assert.Equal(
                ApplyTo(general, [.. before, EntryCodec.EncodeTransaction(step with { If = [_always] }), .. after]),
                ApplyTo(direct, [.. before, EntryCodec.EncodeTransaction(step), .. after])
            );
            Assert.Equal(general.Applied, direct.Applied);
            if (at == 1000 && seed % 3 == 0)
            {
                var clearing = new Operation.DeleteRange("t", default, default) { LargeParts = [default] };
                Apply([EntryCodec.EncodeTransaction(Transaction.Of(clearing))]);
            }
        }

        Assert.Equal(History(general, index, readAt), History(direct, index, readAt));

        void Apply(byte[][] transactions) =>
            Assert.Equal(ApplyTo(general, transactions), ApplyTo(direct, transactions));

        // Most go to the range of the next step.
        byte[][] Writes(int from, int count) =>
            [
                .. Enumerable
                    .Range(0, count)
                    .Select(_ => (Row: random.Next(Rows), Value: from + random.Next(50), Kind: random.Next(8)))
                    .Select(next =>
                        next.Kind switch
                        {
                            0 => Delete($"r{next.Row}", table: "t"),
                            1 => PutRow(next.Value, $"{next.Value}"),
                            2 when seed >= 8 => PutRow(next.Row, $"{next.Value}"),
                            _ => PutRow(next.Row, $"{next.Value}.{random.Next(1, 99999)}"),
                        }
                    )
                    .Select(static command => EntryCodec.EncodeTransaction(command)),
            ];
    }

    [Fact]
    public void Step_keeps_its_entries_out_of_the_cache_of_written_rows()
    {
        using var folder = new TemporaryFolder();
        using var store = RowStore.Open(folder.Path, _options);
        var index = Begin(store, unique: true);
        var cached = store.Statistics.WrittenRowBytes;

        store.Do(new Operation.FillIndex("t", index.Id, index.Id, [.. SortedEntries(store, index)], IsLast: false));

        Assert.Equal(Rows, store.Keys(KeyRange.All, table: index.Entries).Length);
        Assert.Equal(cached, store.Statistics.WrittenRowBytes);
    }

    [Fact]
    public void Build_finds_the_entry_that_a_write_of_the_row_makes()
    {
        string[] rows =
        [
            """{"n":-10.50,"é":"a,b:{}"}""",
            """{"n":1,"x":true,"n":0,"é":"a","y":false,"é":null}""",
            """{"\u006e":1e2,"é":"a\n\ud83d\ude00"}""",
            """{"x":{"n":1},"é":["a"],"n":"1"}""",
        ];
        var random = new Random(1);
        using var folder = new TemporaryFolder();
        using var store = RowStore.Open(folder.Path, _options);
        var index = Define(store, unique: false, "n", "é");
        var values = Enumerable.Range(0, 10_000).Select(at => Mutate(rows[at % rows.Length])).ToList();

        store.Do([.. values.Select((value, at) => Put($"{at}", Text(value), table: "t"))]);

        Assert.Equal(
            values.Select((value, at) => Text(index.EntryOf(Bytes($"{at}"), value))).Order(StringComparer.Ordinal),
            store.Keys(KeyRange.All, table: index.Entries)
        );

        byte[] Mutate(string row)
        {
            var bytes = Encoding.UTF8.GetBytes(row);
            for (var changes = random.Next(3); changes > 0; changes--)
            {
                var at = random.Next(bytes.Length);
                var inserted = random.GetItems<byte>(Bytes("\"\\{}[],:.-+01en \n\u00ff"), random.Next(2));
                bytes = [.. bytes[..at], .. inserted, .. bytes[(at + random.Next(2))..]];
            }

            return bytes;
        }
    }

    private static Command PutRow(int row, string value) => Put($"r{row}", $$"""{"n":{{value}}}""", table: "t");

    private static TableIndex Begin(RowStore store, bool unique)
    {
        store.Do([.. Enumerable.Range(0, Rows).Select(static row => PutRow(row, $"{row}"))]);
        return Define(store, unique, "n");
    }

    private static TableIndex Define(RowStore store, bool unique, params string[] columns)
    {
        store.Do(Put("t", Text(Encoding.UTF8.GetBytes(Definition)), table: SystemTables.Tables));
        store.Do(new Operation.DefineIndex("t", "i", [.. columns], unique));
        using var rows = store.Read();
        return TableIndex.Of(rows, "t", rows.Position.Revision)[0];
    }

    private static IndexEntry[] SortedEntries(RowStore store, TableIndex index)
    {
        using var rows = store.Read();
        return
        [
            .. rows.Range("t", KeyRange.All, rows.Position.Revision)
                .Select(row => new IndexEntry(index.EntryOf(row.Key.Span, row.Value.Span), row.Key))
                .OrderBy(static entry => entry.Key, KeysByBytes.Instance),
        ];
    }

    private static List<string> ApplyTo(RowStore store, byte[][] transactions) =>
        [.. store.Apply(store.Applied.Index + 1, 1, EntryOf(store.Applied.Time + 1, transactions)).Select(Describe)];

    private static List<string> History(RowStore store, TableIndex index, long from)
    {
        using var rows = store.Read();
        List<string> lines = [$"{rows.SizeOf(index.Entries)}"];
        for (var revision = rows.Position.Revision; revision > from; revision -= 100)
        {
            lines.AddRange(rows.Range(index.Entries, KeyRange.All, revision).Select(Describe));
        }

        return lines;
    }
}
