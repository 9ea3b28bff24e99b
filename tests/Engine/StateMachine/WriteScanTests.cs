using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>A write does not step over the tombstones that earlier writes have left, in any column family.</summary>
public sealed class WriteScanTests : IDisposable
{
    private const int Earlier = 1_000;

    private readonly TemporaryFolder _folder = new();
    private RowStore _store;

    public WriteScanTests() => _store = Open();

    public void Dispose()
    {
        _store.Dispose();
        _folder.Dispose();
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Puts_on_a_used_lease_and_its_end_skip_no_tombstones(bool restarts)
    {
        var lease = UsedLease();
        if (restarts)
        {
            _store.Dispose();
            _store = Open();
        }

        var skipped = TombstonesOf(() =>
        {
            _store.Do(PutsOn(lease, "new", 200));
            _store.Do([.. Enumerable.Range(0, 200).Select(static row => Delete($"new{row:d4}"))]);
            _store.Do(PutsOn(lease, "last", 2));
            _store.Do(Delete("last0000"));
            _store.Do(new Operation.EndLeases([lease], 0));
        });

        Assert.Equal(0, skipped);
        Assert.Null(_store.Row($"{lease}", table: SystemTables.Leases));
        Assert.Empty(_store.Keys(KeyRange.All));
    }

    [Theory, InlineData(20, 8), InlineData(150, 4_000)]
    public void Lease_whose_keys_come_and_go_ends_with_all_its_rows(int newPerRound, int keyLength)
    {
        var lease = _store.Do(new Operation.GrantLease(10_000, null)).Revision;
        var mostSkipped = 0L;
        for (var round = 0; round < 40; round++)
        {
            // With the long keys, the last rounds leave more rows than are kept in memory.
            var puts = PutsOn(lease, $"{round}/".PadRight(keyLength), newPerRound);
            var gone = puts.Skip(round < 30 ? 1 : 130).Select(static put => Delete(Text(((Operation.Put)put).Key)));
            mostSkipped = Math.Max(mostSkipped, TombstonesOf(() => _store.Do(puts)));
            _store.Do([.. gone, Put("other")]);
        }

        var rows = _store.Keys(KeyRange.All).Length - 1;
        var outcome = _store.Do(new Operation.EndLeases([lease], 0));

        Assert.InRange(mostSkipped, 0, 200);
        Assert.Equal(new OperationResult.LeasesEnded(1, rows), ((Outcome.Transacted)outcome).Results[0]);
        Assert.Equal(["other"], _store.Keys(KeyRange.All));
    }

    [Fact]
    public void Deletes_on_a_shared_implicit_lease_do_not_scan_its_rows()
    {
        var lease = _store.Do(PutsOn(lease: 0, "m", Earlier)).Revision;
        _store.Do(Delete("m0000"));

        var before = ScannedKeys.All;
        for (var row = 1; row < Earlier - 1; row++)
        {
            _store.Do(Delete($"m{row:d4}"));
        }

        Assert.Equal(before, ScannedKeys.All);
        Assert.NotNull(_store.Row($"{lease}", table: SystemTables.Leases));
        _store.Do(Delete($"m{Earlier - 1:d4}"));
        Assert.Null(_store.Row($"{lease}", table: SystemTables.Leases));
    }

    [Fact]
    public void Clearing_skips_no_more_lease_tombstones_than_it_has_rows()
    {
        var lease = UsedLease();
        _store.Do([.. PutsOn(lease, "x", 20), .. PutsOn(lease, "y", 1)]);
        _store.Do(Put("xz"));
        var clearing = EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), Table, Range("x", "y"), default));

        var memory = 0L;
        var skipped = TombstonesOf(() =>
        {
            memory = KeyMemoryEstimate.Of(clearing, _store, new LeaseMemory(), 1 << 20).ToRemove;
            _store.DoEncoded(clearing);
        });

        Assert.InRange(skipped, 0, 100);
        Assert.Equal(20 * RemovalMemory.OfLeasedRow(5), memory);
        using var rows = _store.Read();
        Assert.Equal(["y0000"], rows.RowsOfLease(lease).Select(static row => Text(row.Key)));
    }

    [Fact]
    public void Estimate_for_a_clearing_does_not_visit_all_other_leased_rows()
    {
        _store.Do(PutsOn(lease: 0, "a", Earlier));
        _store.Do(PutsOn(lease: 0, "x", 20));
        var clearing = EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), Table, Range("x", "y"), default));

        var before = ScannedKeys.All;
        var memory = KeyMemoryEstimate.Of(clearing, _store, new LeaseMemory(), 1 << 20).ToRemove;

        Assert.InRange(ScannedKeys.All - before, 0, Earlier / 4);
        Assert.Equal(20 * RemovalMemory.OfLeasedRow(5), memory);
    }

    [Fact]
    public void Clearing_ends_the_leases_of_ttls_without_searching_each()
    {
        _store.Do([.. Enumerable.Range(0, Earlier).Select(static row => Put($"x{row}"))]);
        for (var row = 0; row < Earlier; row++)
        {
            _store.Do(PutsOn(lease: 0, $"x{row}/", 1));
        }

        var shared = _store.Do([.. PutsOn(lease: 0, "x/", 1), .. PutsOn(lease: 0, "y/", 1)]).Revision;
        var known = new KnownSize(shared, new TableSize(2 * Earlier + 1, 0));
        var clearing = EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), Table, Range("x", "y"), known));

        var before = ScannedKeys.All;
        _store.DoEncoded(clearing);

        Assert.InRange(ScannedKeys.All - before, Earlier, Earlier + 20);
        Assert.Equal([$"{shared}"], _store.Keys(KeyRange.All, table: SystemTables.Leases));
    }

    [Fact]
    public void Evicting_idempotency_keys_does_not_pass_the_evicted_again()
    {
        for (var key = 0; key < Earlier; key++)
        {
            _store.DoEncoded(Keyed($"old{key}"));
        }

        // While the log's time stands still, a new key can sort before one that was read ahead.
        var skipped = TombstonesOf(() =>
        {
            for (var key = 20; key > 0; key--)
            {
                _store.DoEncoded(Keyed($"new{key:d2}"), later: key % 2);
            }
        });

        Assert.InRange(skipped, 0, 20);
        Assert.Equal(4, _store.Statistics.StoredOutcomes);
        Assert.IsType<Outcome.Replayed>(_store.DoEncoded(Keyed("new05")));
        Assert.IsNotType<Outcome.Replayed>(_store.DoEncoded(Keyed("new04")));

        static byte[] Keyed(string key) =>
            EntryCodec.EncodeInEnvelope(
                new IdempotencyOptions(key, 0, 1_000, 4),
                [],
                EntryCodec.EncodeTransaction(Put("a"))
            );
    }

    /// <summary>Puts on a lease; with 0, on a new implicit one.</summary>
    internal static Operation[] PutsOn(long lease, string prefix, int count) =>
        [
            .. Enumerable
                .Range(0, count)
                .Select(row => new Operation.Put(
                    Table,
                    Bytes($"{prefix}{row:d4}"),
                    Bytes("v"),
                    null,
                    new LeaseChoice(lease, lease == 0 ? 5_000 : 0)
                )),
        ];

    internal static long TombstonesOf(Action work)
    {
        var before = ScannedKeys.Tombstones;
        work();
        return ScannedKeys.Tombstones - before;
    }

    private RowStore Open() => RowStore.Open(_folder.Path, new RowStoreOptions { IndexesInBackground = false });

    private long UsedLease()
    {
        var lease = _store.Do(new Operation.GrantLease(10_000, null)).Revision;
        _store.Do(PutsOn(lease, "a", Earlier));
        _store.Do([.. Enumerable.Range(0, Earlier).Select(static row => Delete($"a{row:d4}"))]);
        return lease;
    }
}
