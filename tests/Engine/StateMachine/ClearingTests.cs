using CsCheck;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replay;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>Rows that are removed together are gone at once, and read as if each had been removed by itself.</summary>
public sealed class ClearingTests : IDisposable
{
    private static readonly RowStoreOptions _small = new() { BlockCacheBytes = 4 << 20, WriteBufferBytes = 1 << 20 };

    private readonly TemporaryFolder _folder = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Dispose();

    [Fact]
    public void A_range_of_any_size_is_gone_in_one_revision_and_moved_in_steps()
    {
        using var store = RowStore.Open(_folder.Path, _small);
        store.Do([.. Enumerable.Range(0, 1_000).Select(row => Put($"a/{row:d4}", $"{row}"))]);
        store.Do(Put("b", "stays"));
        var before = store.Applied.Revision;

        var outcome = Clear(store, "a/", "a0");

        Assert.Equal($"@{before + 1} then: {new OperationResult.RangeDeleted(1_000)}", Describe(outcome));
        Assert.Equal(["b"], store.Keys(KeyRange.All));
        Assert.Equal(new TableSize(1, 6), SizeOf(store));
        Assert.Equal(1_000, store.Keys(Range("a/", "a0"), before).Length);
        store.Do(Put("a/0500", "again"));
        Assert.Equal(1, store.Row("a/0500")!.Version);

        Assert.False(store.IsSettled);
        Assert.Equal(0, store.Settle(10, freeSpace: 1_000, Cancellation)); // They would not fit twice.
        Assert.InRange(store.Settle(10, long.MaxValue, Cancellation), 10, 999);
        Assert.Equal(["a/0500", "b"], store.Keys(KeyRange.All));
        SettleAll(store);
        Assert.Equal(["a/0500", "b"], store.Keys(KeyRange.All));
        Assert.Equal("499", store.Value("a/0499", before));
    }

    [Fact, Long]
    public void Reads_after_a_clearing_equal_those_after_single_deletes() =>
        Gen.Select(Gen.Int[0, int.MaxValue], Gen.Int[16, 48])
            .Seeded()
            .Sample(
                (seed, steps) =>
                {
                    using var folder = new TemporaryFolder();
                    using var other = new TemporaryFolder();
                    var random = new Random(seed);
                    var together = RowStore.Open(folder.Path, _small);
                    using var single = RowStore.Open(other.Path, _small);
                    try
                    {
                        for (var step = 0; step < steps; step++)
                        {
                            together = Step(random, folder.Path, together, single);
                            if (step % 8 == 7)
                            {
                                Assert.Equal(Everything(single), Everything(together));
                            }
                        }
                    }
                    finally
                    {
                        together.Dispose();
                    }
                },
                iter: 15
            );

    [Fact]
    public void A_node_that_is_killed_goes_on_where_it_was()
    {
        var store = RowStore.Open(_folder.Path, _small);
        store.Do([.. Enumerable.Range(0, 2_000).Select(row => Put($"{row:d4}"))]);
        Clear(store, "", "");
        store.Settle(600, long.MaxValue, Cancellation);
        store.Flush();
        store.Settle(600, long.MaxValue, Cancellation);
        store.Abandon();

        store = RowStore.Open(_folder.Path, _small);
        Assert.False(store.IsSettled);
        Assert.Empty(store.Keys(KeyRange.All));
        Assert.Equal(2_000, store.Keys(KeyRange.All, 2_000).Length);
        SettleAll(store);
        store.Do(new Operation.Compact(store.Applied.Revision));
        store.Do(Put("x"));
        store.Do(new Operation.Compact(store.Applied.Revision));
        Assert.True(store.SweepHistory(100_000, Cancellation) > 4_000);
        store.Dispose();
        Assert.Equal(0, StoreSurvey.Of(_folder.Path, Cancellation).Versions);
    }

    [Fact]
    public void Counting_tables_walks_through_no_removed_rows()
    {
        using var store = RowStore.Open(_folder.Path, _small);
        store.Do([.. Enumerable.Range(0, 1_000).Select(row => Put($"{row:d4}"))]);
        Clear(store, "", "");
        SettleAll(store);
        store.Do(Put("a", table: "users"));
        using var reader = store.Read();

        var before = ScannedKeys.Tombstones;
        Assert.Equal(2, reader.CountTables());
        Assert.Equal(before, ScannedKeys.Tombstones);
    }

    [Fact]
    public void Rows_on_leases_leave_them()
    {
        using var store = RowStore.Open(_folder.Path, _small);
        store.Do(new Operation.GrantLease(10_000, null));
        var lease = store.Applied.Revision;
        store.Do(
            new Operation.Put("kv", Bytes("a"), Bytes("v"), null, new LeaseChoice(lease, 0)),
            new Operation.Put("kv", Bytes("b"), Bytes("v"), null, new LeaseChoice(0, 5_000))
        );
        store.Do(Put("c"));

        Clear(store, "", "c");

        using var rows = store.Read();
        Assert.Empty(rows.RowsOfLease(lease));
        Assert.Equal(1, rows.SizeOf(SystemTables.Leases).Rows); // That of b alone ended with it.
        Assert.Equal(["c"], store.Keys(KeyRange.All));
    }

    [Fact]
    public void Recorded_clearing_replays_to_the_same_state_hash()
    {
        using var store = RowStore.Open(Path.Combine(_folder.Path, "store"), _small);
        store.Do([.. Enumerable.Range(0, 100).Select(row => Put($"{row:d2}"))]);
        var copy = Path.Combine(_folder.Path, "copy");
        var since = store.Checkpoint(copy).Revision;
        Clear(store, "2", "7");
        store.Do(Put("50", "again"));

        using (var replay = HistoryReplay.Open(copy))
        {
            using var rows = store.Read();
            using var walk = rows.Changes(new ChangePosition(since + 1));
            walk.ShowsRanges = true;
            while (walk.NextTransaction())
            {
                replay.Begin(new RecordedTransaction(walk.Revision, walk.Term, walk.Index, walk.Time));
                while (walk.NextChange())
                {
                    if (walk.Kind == ChangeOperation.Clear)
                    {
                        replay.Clear(
                            walk.Table.ToArray(),
                            new KeyRange(walk.Key.ToArray(), walk.End.ToArray()),
                            walk.Size
                        );
                    }
                    else
                    {
                        var after = walk.ReadAfter()!;
                        replay.Write(
                            walk.Kind,
                            walk.Table.ToArray(),
                            walk.Key.ToArray(),
                            new RecordedVersion(after.Created, after.Version, 0),
                            [],
                            after.Value.Span
                        );
                    }
                }

                replay.Complete();
            }

            replay.End(store.Applied, 0);
            replay.Flush();
        }

        using var again = RowStore.Open(copy, _small);
        Assert.Equal(Everything(store), Everything(again));
    }

    [Fact]
    public void The_entry_is_of_format_4()
    {
        var clearing = new Clearing(
            new Transaction(
                [],
                [Condition.OnNumber("$tables", Bytes("t"), ConditionSubject.Exists, Comparison.Equal, 1)],
                [],
                []
            ),
            "t",
            Range("a", "b"),
            new KnownSize(7, new TableSize(8, 9))
        );
        var entry = EntryOfFormat(
            4,
            time: 5,
            EntryCodec.EncodeInEnvelope(null, [new Fence("lock", 3)], Later(4, EntryCodec.EncodeTransaction(clearing)))
        );
        Golden.Matches("entry-4-clear", entry);
        Assert.Equal(4, EntryCodec.ReadHeader(entry).Format);
        var reader = EntryCodec.ReadTransactions(Golden.Read("entry-4-clear"));
        Assert.True(reader.Next(out var read));
        Assert.Equal(clearing.Known, read.Clearing!.Known);
        Assert.Equal("a", Text(read.Clearing.Range.Start));
        Assert.Equal("b", Text(read.Clearing.Range.End));
        Assert.False(Growth.MayGrow(EntryCodec.EncodeTransaction(clearing)));
    }

    private static Outcome Clear(RowStore store, string start, string end, KnownSize known = default) =>
        store.DoEncoded(EncodeClear(start, end, known));

    private static byte[] EncodeClear(string start, string end, KnownSize known) =>
        EntryCodec.EncodeTransaction(new Clearing(new Transaction([], [], [], []), "kv", Range(start, end), known));

    private static void SettleAll(RowStore store)
    {
        while (store.Settle(100, long.MaxValue, Cancellation) > 0) { }

        Assert.True(store.IsSettled);
    }

    /// <summary>Does one thing to both stores, or something to one that must not show.</summary>
    private static RowStore Step(Random random, string folder, RowStore together, RowStore single)
    {
        string Key() => $"{(char)('a' + random.Next(12))}";
        var (key, other) = (Key(), Key());
        switch (random.Next(12))
        {
            case 0 or 1:
                var (start, end) =
                    string.CompareOrdinal(key, other) < 0
                        ? (key, other)
                        : (other, random.Next(3) == 0 ? "" : key + "\0");
                var known = default(KnownSize);
                if (random.Next(2) == 0)
                {
                    using var rows = together.Read();
                    known = new KnownSize(rows.Position.Revision, rows.SizeOf("kv", Range(start, end)));
                    Both(Put(other, "meanwhile"), Delete(key));
                }

                // With something before and after it in its entry, as they come.
                var put = EntryCodec.EncodeTransaction(Put(key, $"{random.Next(100)}"));
                var (index, time) = (together.Applied.Index + 1, together.Applied.Time + 1);
                var isAlone = random.Next(2) == 0;
                byte[][] Around(byte[] range) => isAlone ? [range] : [put, range, put];
                together.Apply(index, 1, EntryOf(time, Around(EncodeClear(start, end, known))));
                single.Apply(index, 1, EntryOf(time, Around(EntryCodec.EncodeTransaction(DeleteRange(start, end)))));
                break;
            case 2:
                together.Settle(1, long.MaxValue, Cancellation);
                break;
            case 3:
                together.Dispose();
                return RowStore.Open(folder, _small);
            case 4 when together.Applied.Revision > 2:
                var floor = together.Applied.Revision - random.Next(3);
                together.Do(new Operation.Compact(floor));
                single.Do(new Operation.Compact(floor));
                break;
            case 5:
                together.SweepHistory(1_000, Cancellation);
                single.SweepHistory(1_000, Cancellation);
                break;
            case 6:
                Both(Put(key, "x"), Delete(other), Put(other, "y"));
                break;
            case 7:
                Both(DeleteRange(key, ""));
                break;
            default:
                Both(Put(key, $"{random.Next(100)}"));
                break;
        }

        return together;

        void Both(params Command[] commands)
        {
            together.Do(commands);
            single.Do(commands);
        }
    }

    private static TableSize SizeOf(RowStore store)
    {
        using var rows = store.Read();
        return rows.SizeOf("kv");
    }

    /// <summary>All that can be read, at every revision.</summary>
    private static string Everything(RowStore store)
    {
        using var rows = store.Read();
        var lines = new List<string>
        {
            $"{rows.Position.Revision} {rows.OldestRevision} {rows.SizeOf("kv")} {rows.SizeOf("kv", Range("c", "h"))}",
        };
        for (var revision = Math.Max(1, rows.OldestRevision); revision <= rows.Position.Revision; revision++)
        {
            lines.Add($"{revision}: {string.Join(", ", rows.Range("kv", KeyRange.All, revision).Select(Describe))}");
            lines.Add(
                $"{revision} back: {string.Join(", ", rows.Range("kv", Range("b", "k"), revision, descending: true).Select(Describe))}"
            );
            lines.Add(
                $"{revision} one by one: {string.Join(", ", Enumerable.Range('a', 12).Select(key => Describe(rows.Get("kv", [(byte)key], revision))))}"
            );
        }

        using var walk = rows.Changes(new ChangePosition(Math.Max(1, rows.OldestRevision)));
        while (walk.NextTransaction())
        {
            var place = default(ChangePosition);
            var changes = new List<string>();
            while (walk.NextChange())
            {
                changes.Add(
                    $"{Text(walk.Key.ToArray())} {walk.Kind} {Describe(walk.Revision > rows.OldestRevision ? walk.ReadBefore() : null)} > {Describe(walk.ReadAfter())}"
                );
                place = changes.Count == 1 ? walk.Position : place;
            }

            Assert.Equal(changes.Count, walk.Count);
            using var rest = rows.Changes(place);
            Assert.True(rest.NextTransaction());
            for (var at = 1; at < changes.Count; at++)
            {
                Assert.True(rest.NextChange());
                Assert.StartsWith(Text(rest.Key.ToArray()), changes[at], StringComparison.Ordinal);
            }

            lines.Add($"{walk.Revision}: {string.Join("; ", changes)}");
        }

        return string.Join('\n', lines);
    }
}
