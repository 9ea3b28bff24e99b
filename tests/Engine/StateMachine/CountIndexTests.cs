using CsCheck;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Rocks;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>A count from the index equals a walk of the rows, and does not read them.</summary>
public sealed class CountIndexTests : IDisposable
{
    private static readonly RowStoreOptions _usual = new() { BlockCacheBytes = 4 << 20, WriteBufferBytes = 1 << 20 };

    private static readonly RowStoreOptions _tiny = _usual with
    {
        CountRunChanges = 3,
        CountBlockBytes = 24,
        StepsBeforeSkip = 1,
        IndexesInBackground = false,
    };

    private static readonly string[] _tables = ["kv", "kw", "t"];

    private readonly TemporaryFolder _folder = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Dispose();

    [Fact, Long]
    public void Counts_equal_walks_over_clears_crashes_copies_and_old_versions() =>
        Gen
            .Int.Seeded()
            .Sample(
                seed =>
                {
                    using var life = new Life(new Random(seed));
                    for (var step = 1; step <= 250; step++)
                    {
                        life.Step();
                        life.Check(step % 50 == 0 ? 60 : 2);
                    }

                    Assert.True(life.Answered > life.Declined, "the index answers most counts");
                },
                iter: 6,
                threads: 1
            );

    [Fact]
    public void Counts_are_right_beside_a_writer_and_the_thread_of_the_index()
    {
        using var store = RowStore.Open(_folder.Path, _usual with { CountRunChanges = 16 });
        var random = new Random(1);
        for (var round = 0; round < 300; round++)
        {
            store.Do([.. Enumerable.Range(0, 20).Select(_ => Change(random, "kv"))]);
            using var rows = store.Read();
            var (range, revision) = (RangeOf(random), random.NextInt64(rows.Position.Revision + 1));
            Assert.Equal(rows.Count("kv", range, revision), rows.CountFromIndex("kv", range, revision));
        }
    }

    [Fact]
    public void Count_reads_no_row()
    {
        long filled;
        using (var store = RowStore.Open(_folder.Path, _usual))
        {
            for (var batch = 0; batch < 40; batch++)
            {
                store.Do([
                    .. Enumerable.Range(0, 500).Select(row => Put($"{((batch * 500) + row) * 7919 % 20_000:d5}")),
                ]);
            }

            filled = store.Applied.Revision;
            store.Do(DeleteRange("10000", "13000"));
            store.IndexCounts(minRevision: 0, Cancellation);
        }

        Underneath(_folder.Path, (database, batch) => RemoveAll(database, batch, Family.Rows, [], []));
        using var bare = RowStore.Open(_folder.Path, _usual);
        using var rows = bare.Read();
        Assert.Equal(0, rows.Count("kv", KeyRange.All, filled + 1));
        Assert.Equal(15_000, rows.CountFromIndex("kv", Range("00500", "15500"), filled));
        Assert.Equal(7_777, rows.CountFromIndex("kv", KeyRange.All, 7_777));
    }

    [Fact]
    public void Count_in_a_writing_transaction_reads_few_rows()
    {
        using (var store = RowStore.Open(_folder.Path, _usual))
        {
            store.Do([.. Enumerable.Range(0, 500).Select(row => Put($"a{row:d3}"))]);
        }

        Underneath(_folder.Path, (database, batch) => RemoveAll(database, batch, Family.Rows, RowOf("a100"), []));
        using var bare = RowStore.Open(_folder.Path, _usual);
        var counting = Transaction.Of(
            Put("a").ToOperation(),
            new Operation.Range("kv", Bytes("a"), Bytes("b"), Limit: 1, CountOnly: true)
        );
        var done = Assert.IsType<Outcome.Transacted>(bare.Do(counting));
        Assert.Equal(501, Assert.IsType<OperationResult.Ranged>(done.Results[1]).Count);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Page_at_an_old_revision_does_not_read_all_later_rows(bool descending)
    {
        using (var store = RowStore.Open(_folder.Path, _usual))
        {
            store.Do(Put("a"), Put("z"));
            store.IndexCounts(minRevision: 2, Cancellation);
            store.Do([.. Enumerable.Range(0, 1000).Select(row => Put($"m{row:d3}"))]);
        }

        // A walk that came to this record would fail on it.
        Underneath(_folder.Path, (database, batch) => database.Put(batch, Family.Rows, RowOf("m500"), [0xFF]));
        using var damaged = RowStore.Open(_folder.Path, _usual);
        using var rows = damaged.Read();
        var keys = rows.Range("kv", KeyRange.All, revision: 2, descending).Select(row => Text(row.Key));
        Assert.Equal(descending ? ["z", "a"] : ["a", "z"], keys);
    }

    [Fact]
    public void Keys_of_removed_rows_leave_the_index_with_their_history()
    {
        using (var store = RowStore.Open(_folder.Path, _tiny with { CountRunChanges = 50 }))
        {
            for (var round = 0; round < 20; round++)
            {
                store.Do([.. Enumerable.Range(0, 100).Select(row => Put($"{round}/{row}"))]);
                store.Do(DeleteRange("", ""));
                store.IndexCounts(minRevision: 0, Cancellation);
            }

            store.Do(Put("stays"));
            store.Do(new Operation.Compact(store.Applied.Revision));
            store.SweepHistory(long.MaxValue, Cancellation);
        }

        var records = 0;
        Underneath(_folder.Path, (database, batch) => records = RemoveIndex(database, batch));
        Assert.Equal(2, records); // One run, with one block.
    }

    private static byte[] RowOf(string key) => [2, .. "kv"u8, .. Bytes(key)];

    private static string KeyOf(Random random) =>
        random.Next(40) switch
        {
            0 => new string('k', 200) + random.Next(3),
            1 => $"{random.Next(10)}\0\u00ff",
            _ => $"{random.Next(150)}",
        };

    private static KeyRange RangeOf(Random random) =>
        Range(random.Next(5) == 0 ? "" : KeyOf(random), random.Next(3) == 0 ? "" : KeyOf(random));

    private static Command Change(Random random, string table) =>
        random.Next(3) == 0 ? Delete(KeyOf(random), table: table) : Put(KeyOf(random), table: table);

    /// <summary>Changes a closed store as a version does that knows no index.</summary>
    private static void Underneath(string folder, Action<Database, WriteBatch> change)
    {
        var database = Database.Open(folder, _usual);
        using var batch = new WriteBatch();
        database.UsesFormer = StoreFormat.UsesFormer(database);
        change(database, batch);
        database.Write(batch);
        database.Flush();
        database.Leave();
    }

    private static int RemoveIndex(Database database, WriteBatch batch) =>
        RemoveAll(database, batch, Family.Meta, CountRun.RunPrefix, CountRun.EndOfPrefix(CountRun.RunPrefix))
        + RemoveAll(database, batch, Family.Meta, CountRun.BlockPrefix, CountRun.EndOfPrefix(CountRun.BlockPrefix));

    private static int RemoveAll(
        Database database,
        WriteBatch batch,
        Family family,
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to
    )
    {
        var count = 0;
        using var cursor = new Cursor(database, family, snapshot: 0, from, to);
        for (var stands = cursor.First(); stands; stands = cursor.Next(), count++)
        {
            database.Delete(batch, family, cursor.Key);
        }

        return count;
    }

    /// <summary>A store, and all that may happen to it.</summary>
    private sealed class Life : IDisposable
    {
        private readonly TemporaryFolder _folders = new();
        private readonly Random _random;
        private string _folder;
        private RowStore _store;
        private int _copies;

        public Life(Random random)
        {
            (_random, _folder) = (random, _folders.Sub("store"));
            _store = RowStore.Open(_folder, _tiny);
        }

        public int Answered { get; private set; }

        public int Declined { get; private set; }

        public void Step()
        {
            var (table, range) = (_tables[_random.Next(4) % 3], RangeOf(_random));
            switch (_random.Next(100))
            {
                case < 8:
                    CountWhileWriting(table, range);
                    break;
                case < 50:
                    _store.Do([.. Enumerable.Range(0, _random.Next(1, 20)).Select(_ => Change(_random, table))]);
                    break;
                case < 55:
                    var key = Bytes(KeyOf(_random));
                    _store.Do(
                        new Operation.Delete(table, key),
                        new Operation.Put(table, key, Bytes("again"), null, default),
                        new Operation.Put(table, Bytes(KeyOf(_random)), Bytes("v"), null, default)
                    );
                    break;
                case < 58:
                    _store.Do(DeleteRange(Text(range.Start), Text(range.End), table));
                    break;
                case < 65:
                    var clearing = new Clearing(new Transaction([], [], [], []), table, range, default);
                    _store.DoEncoded(EntryCodec.EncodeTransaction(clearing));
                    break;
                case < 68:
                    _store.Settle(_random.Next(1, 100), long.MaxValue, Cancellation);
                    break;
                case < 88:
                    _store.IndexCounts(minRevision: 0, Cancellation);
                    break;
                case < 92:
                    Compact();
                    break;
                case < 96:
                    _store.SweepHistory(_random.Next(1, 500), Cancellation);
                    break;
                default:
                    Interrupt();
                    break;
            }
        }

        public void Check(int counts)
        {
            using var rows = _store.Read();
            for (var count = 0; count < counts; count++)
            {
                var (table, range) = (_tables[_random.Next(4) % 3], RangeOf(_random));
                var now = rows.Position.Revision;
                var revision = _random.Next(3) == 0 ? now : _random.NextInt64(rows.OldestRevision, now + 1);
                if (rows.CountFromIndex(table, range, revision) is { } counted)
                {
                    Assert.Equal(rows.Count(table, range, revision), counted);
                    Assert.Equal(counted, rows.Range(table, range, revision, descending: true).Count());
                    Answered++;
                }
                else
                {
                    Declined++;
                }
            }
        }

        public void Dispose()
        {
            _store.Abandon();
            _folders.Dispose();
        }

        /// <summary>Counts after changes of the same entry and transaction, and compares that with a page.</summary>
        private void CountWhileWriting(string table, KeyRange range)
        {
            var page = new Operation.Range(table, range.Start, range.End, Operation.Range.MaximumLimit);
            var own = Enumerable.Range(0, 6).Select(_ => Change(_random, table).ToOperation());
            var earlier = Enumerable.Range(0, 10).Select(_ => EntryCodec.EncodeTransaction(Change(_random, table)));
            var counting = Transaction.Of([.. own, page, page with { CountOnly = true }]);

            var entry = EntryOf(_store.Applied.Time + 1, [.. earlier, EntryCodec.EncodeTransaction(counting)]);
            var outcomes = _store.Apply(_store.Applied.Index + 1, term: 1, entry);

            var results = Assert.IsType<Outcome.Transacted>(outcomes[^1]).Results.OfType<OperationResult.Ranged>();
            Assert.Equal(results.First().Rows.Length, results.Last().Count);
        }

        private void Compact()
        {
            var now = _store.Applied.Revision;
            _store.Do(
                _random.Next(6) == 0
                    ? new Operation.Compact(now + 1000, Raises: true)
                    : new Operation.Compact(Math.Max(1, now - _random.Next(100)))
            );
        }

        private void Interrupt()
        {
            var kind = _random.Next(5);
            if (kind == 0)
            {
                // A snapshot and a restored backup are such copies.
                _store.Checkpoint(_folder = _folders.Sub($"copy{_copies++}"));
                _store.SwitchTo(_folder);
                return;
            }

            if (kind == 1)
            {
                _store.Abandon();
            }
            else
            {
                _store.Dispose();
            }

            if (kind == 2)
            {
                Underneath(_folder, static (database, batch) => RemoveIndex(database, batch));
            }
            else if (kind == 3)
            {
                Underneath(
                    _folder,
                    static (database, _) =>
                        new HistorySweep(database).Run(
                            StoreFormat.ReadFloor(database),
                            ClearedRanges.Read(database),
                            long.MaxValue,
                            Cancellation
                        )
                );
            }

            _store = RowStore.Open(_folder, _tiny);
        }
    }
}
