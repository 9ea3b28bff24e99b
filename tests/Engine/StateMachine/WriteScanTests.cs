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
            Assert.InRange(TombstonesOf(() => _store.Do(PutsOn(lease, "first", 200))), Earlier, Earlier + 10);
            _store.Do(DeleteRange("first", "g"));
        }

        var skipped = TombstonesOf(() =>
        {
            _store.Do(PutsOn(lease, "new", 200));
            _store.Do([.. Enumerable.Range(0, 200).Select(static row => Delete($"new{row:d4}"))]);
            _store.Do(PutsOn(lease, "last", 1));
            _store.Do(Delete("last0000"));
            _store.Do(new Operation.EndLeases([lease], 0));
        });

        Assert.Equal(0, skipped);
        Assert.Null(_store.Row($"{lease}", table: SystemTables.Leases));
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
