using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>What it costs to remove many rows, and to read where they were.</summary>
public sealed class RemovedRowsTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly RowStore _store;

    public RemovedRowsTests() => _store = RowStore.Open(_folder.Path);

    public void Dispose()
    {
        _store.Dispose();
        _folder.Dispose();
    }

    [Theory]
    [InlineData("kv", "m/0001", 10)]
    [InlineData("kv", "other/", 0)]
    [InlineData("other", "", 0)]
    [InlineData(null, "m", 30)]
    public void A_narrowed_walk_shows_only_its_part_of_each_range(string? table, string prefix, int count)
    {
        for (var turn = 0; turn < 3; turn++)
        {
            Fill("m/", 30);
            Clear("m/");
        }

        using var rows = _store.Read();
        using var walk = rows.Changes(new ChangePosition(1));
        walk.Narrow(table is null ? null : Bytes(table), KeyRange.Prefix(Bytes(prefix)));
        var deletes = 0;
        while (walk.NextTransaction())
        {
            while (walk.NextChange())
            {
                deletes +=
                    walk.Kind == ChangeOperation.Delete && walk.ReadBefore()!.Revision >= walk.Revision - 30 ? 1 : 0;
            }
        }

        Assert.Equal(3 * count, deletes);
    }

    [Fact]
    public void A_step_of_settling_keeps_to_a_low_rate()
    {
        Fill("m/", 300);
        _store.DoEncoded(EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), Table, KeyRange.All, default)));

        Assert.Equal(1, _store.Settle(1, long.MaxValue, TestContext.Current.CancellationToken));
        Assert.Equal(1, _store.Statistics.UnsettledRanges);
    }

    [Fact]
    public void The_memory_of_a_removal_counts_keys_that_it_does_not_name()
    {
        const long Most = 1 << 20;
        var longKey = new byte[2_000];
        Fill("m/", 100);
        var lease = _store
            .Do(new Operation.Put(Table, Bytes("m/leased"), default, null, new LeaseChoice(0, TtlMs: 5_000)))
            .Revision;
        var range = new Operation.DeleteRange(Table, Bytes("m/"), Bytes("m0"));
        var leased = RemovalMemory.OfLeasedRow(8);
        var all = (100 * RemovalMemory.OfRow(7)) + leased;

        Assert.Equal(all, MemoryOf(EntryCodec.EncodeTransaction(DeleteRange("m/", "m0"))));
        Assert.Equal(
            all,
            MemoryOf(EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Choose([], [], [range]))))
        );
        Assert.Equal(
            leased,
            MemoryOf(EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), Table, KeyRange.All, default)))
        );
        Assert.Equal(
            leased + RemovalMemory.OfLeasedRow(longKey.Length),
            MemoryOf(
                EntryCodec.EncodeTransaction(
                    Transaction.Of(new Operation.Put(Table, longKey, default, null, new LeaseChoice(lease, 0)))
                )
            )
        );

        long MemoryOf(byte[] transaction) =>
            KeyMemoryEstimate.Of(transaction, _store, new LeaseMemory(), Most).ToRemove;
    }

    private void Fill(string prefix, int count) =>
        _store.Do([.. Enumerable.Range(0, count).Select(row => Put($"{prefix}{row:d5}"))]);

    private void Clear(string prefix)
    {
        _store.DoEncoded(
            EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), Table, KeyRange.Prefix(Bytes(prefix)), default))
        );
        _store.Settle(long.MaxValue, long.MaxValue, TestContext.Current.CancellationToken);
    }
}
