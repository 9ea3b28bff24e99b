using Microsoft.Extensions.Time.Testing;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;
using static RaftCluster.Tests.StateMachine.WriteScanTests;

namespace RaftCluster.Tests.StateMachine;

/// <summary>A deleted range is rewritten when that saves as much as it costs. Each store has an idle table.</summary>
public sealed class TombstoneCleanupTests : IDisposable
{
    private const int Sessions = 1_000;
    private const int IdleBytes = 8 << 20;

    private readonly TemporaryFolder _folder = new();
    private readonly FakeTimeProvider _time = new();
    private readonly Random _random = new(1);
    private readonly RowStore _store;

    public TombstoneCleanupTests()
    {
        // Without gaps, each list steps over all tombstones, as it does between random keys.
        var options = new RowStoreOptions
        {
            Time = _time,
            CleanupBytesPerSecond = 100 << 10,
            MinGapSteps = int.MaxValue,
            IndexesInBackground = false,
        };
        _store = RowStore.Open(_folder.Path, options);
        Fill("users", "u", rows: 128, IdleBytes / 128);
        _store.Flush();
    }

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _store.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public void Deletes_that_no_scan_passes_do_not_rewrite_an_idle_table()
    {
        var before = _store.Statistics.WrittenBytes;
        for (var round = 0; round < 4; round++)
        {
            ComeAndGo($"s{round}/");
            Assert.False(Tidy());
        }

        _store.Flush();
        Assert.True(_store.ReclaimSpace(() => long.MaxValue, all: false, Token));
        Assert.InRange(_store.Statistics.WrittenBytes - before, 0, 2 << 20);
    }

    [Fact]
    public void Lists_pay_for_the_rewrite_of_all_files_that_it_merges()
    {
        ComeAndGo("s/");
        var before = _store.Statistics;

        var skipped = ScanUntilRewritten(List);

        Assert.InRange(skipped, IdleBytes / 80, IdleBytes / 40);
        Assert.Equal(0, TombstonesOf(List));
        Assert.InRange(before.FlushedBytes, IdleBytes - (1 << 20), IdleBytes + (1 << 20));
        Assert.InRange(_store.Statistics.WrittenBytes - before.WrittenBytes, IdleBytes / 2, 2 * IdleBytes);
    }

    [Fact]
    public void Lists_do_not_pay_for_files_that_the_flush_does_not_reach()
    {
        Fill(Table, "t/", Sessions, length: 10);
        _store.Do(DeleteRange("", ""));

        Assert.InRange(ScanUntilRewritten(List), 1, IdleBytes / 200);
        Assert.Equal(0, TombstonesOf(List));
    }

    [Fact]
    public void Rewrite_waits_for_the_budget_and_for_free_space()
    {
        ComeAndGo("s/");
        ScanUntilRewritten(List);
        ComeAndGo("s/");
        ListOften();

        Assert.False(Tidy());
        _time.Advance(TimeSpan.FromMinutes(1));
        Assert.False(_store.Tidy(() => IdleBytes / 2));
        ListOften();
        Assert.True(Tidy());
        Assert.Equal(0, TombstonesOf(List));

        void ListOften()
        {
            for (var lists = 0; lists < 400; lists++)
            {
                List();
            }
        }
    }

    [Fact]
    public void Scans_of_a_used_lease_have_its_tombstones_removed()
    {
        var lease = _store.Do(new Operation.GrantLease(10_000, null)).Revision;
        _store.Do(PutsOn(lease, "a", Sessions));
        _store.Do([.. Enumerable.Range(1, Sessions - 1).Select(static row => Delete($"a{row:d4}"))]);

        ScanUntilRewritten(ListLease);

        Assert.Equal(0, TombstonesOf(ListLease));

        void ListLease()
        {
            using var rows = _store.Read();
            Assert.Single(rows.RowsOfLease(lease));
        }
    }

    [Theory, InlineData(false, 4 << 20), InlineData(true, 1 << 20)]
    public void Space_of_a_large_deleted_range_is_freed_without_scans(bool isCleared, int bytes)
    {
        Fill(Table, "m/", rows: 512, bytes / 512);
        _store.Flush();
        WriteBeyondIdleTable();
        if (isCleared)
        {
            _store.DoEncoded(
                EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), Table, KeyRange.All, default))
            );
            _store.Settle(long.MaxValue, long.MaxValue, Token);
        }
        else
        {
            _store.Do(DeleteRange("", ""));
        }

        Assert.True(Tidy());
        Assert.False(Tidy());

        var rows = _store.Statistics.Families.Single(static family => family.Name == "rows");
        Assert.InRange(rows.FileBytes, IdleBytes, IdleBytes + (64 << 10));
        Assert.Equal(512, _store.Keys(KeyRange.All, revision: _store.Applied.Revision - 1).Length);
    }

    [Fact]
    public void Credit_that_pays_for_no_rewrite_fades()
    {
        for (var round = 0; round < 6; round++)
        {
            WriteBeyondIdleTable();
            Fill(Table, "m/", rows: 64, length: 8 << 10);
            _store.Do(DeleteRange("", ""));
            _time.Advance(TimeSpan.FromMinutes(10));
            Assert.False(Tidy());
        }
    }

    private bool Tidy() => _store.Tidy(() => long.MaxValue);

    private void List() => Assert.Empty(_store.Keys(KeyRange.All));

    /// <summary>Returns how many tombstones the scans have stepped over.</summary>
    private long ScanUntilRewritten(Action scan)
    {
        var skipped = 0L;
        while (!Tidy())
        {
            skipped += TombstonesOf(scan);
            Assert.InRange(skipped, 1, IdleBytes);
        }

        return skipped;
    }

    /// <summary>The next flushed file then reaches across that table, as it does with the leases of expiring rows.</summary>
    private void WriteBeyondIdleTable() => _store.Do(Put("a", table: "visitors"));

    private void ComeAndGo(string prefix)
    {
        WriteBeyondIdleTable();
        Fill(Table, prefix, Sessions, length: 10);
        _store.Do([.. Enumerable.Range(0, Sessions).Select(row => Delete($"{prefix}{row:d4}"))]);
    }

    private void Fill(string table, string prefix, int rows, int length) =>
        _store.Do([.. Enumerable.Range(0, rows).Select(row => Put($"{prefix}{row:d4}", Noise(length), table: table))]);

    private string Noise(int length)
    {
        var bytes = new byte[length];
        _random.NextBytes(bytes);
        return Text(bytes);
    }
}
