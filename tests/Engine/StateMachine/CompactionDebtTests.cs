using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>A store whose compactions are as slow as can be: they run only while the background work pauses.</summary>
public sealed class CompactionDebtTests : IDisposable
{
    private const int Rows = 40_000;

    private readonly TemporaryFolder _folder = new();
    private readonly RowStore _store;
    private long _mostFiles;
    private int _pauses;

    // Null for compactions that catch up in each pause.
    private List<TimeSpan>? _uselessPauses;

    public CompactionDebtTests()
    {
        _store = RowStore.Open(
            _folder.Path,
            new RowStoreOptions
            {
                BlockCacheBytes = 4 << 20,
                WriteBufferBytes = 128 << 10,
                IndexesInBackground = false,
                Pause = (duration, _) => OnPause(duration),
            }
        );
        foreach (var rows in Enumerable.Range(0, Rows).Chunk(1000))
        {
            _store.Do([.. rows.Select(row => Put($"{row:d40}"))]);
        }

        _store.DoEncoded(
            EntryCodec.EncodeTransaction(new Clearing(new Transaction([], [], [], []), "kv", KeyRange.All, default))
        );
        _store.IndexCounts(_store.Applied.Revision, Cancellation);
    }

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private long Files => _store.Statistics.Families.Max(family => family.NewestFiles);

    public void Dispose()
    {
        _store.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public void Settling_a_drop_yields_before_writes_are_delayed()
    {
        TakeOverCompactions();
        Assert.Equal(Rows, _store.Settle(long.MaxValue, long.MaxValue, Cancellation));
        AssertHasYielded();
    }

    [Fact, Long]
    public void Sweeping_a_drop_yields_before_writes_are_delayed()
    {
        _store.Settle(long.MaxValue, long.MaxValue, Cancellation);
        _store.Do(Put("x"));
        _store.Do(new Operation.Compact(_store.Applied.Revision));
        _store.IndexCounts(_store.Applied.Revision, Cancellation);

        TakeOverCompactions();
        Assert.True(_store.SweepHistory(long.MaxValue, Cancellation) > 2 * Rows);
        AssertHasYielded();
    }

    [Fact, Long]
    public void Settling_slows_down_further_as_the_debt_grows_but_ends()
    {
        TakeOverCompactions();
        while (Files < CompactionDebt.FilesToCompact + 2)
        {
            _store.Do(Put("x"));
            _store.Flush();
        }

        _uselessPauses = [];
        _store.Settle(long.MaxValue, long.MaxValue, Cancellation);
        Assert.True(_store.IsSettled);
        Assert.InRange(_uselessPauses.Max() / _uselessPauses[0], 15, 17);
    }

    [Fact, Long]
    public void Nothing_yields_to_compactions_that_lack_space()
    {
        TakeOverCompactions();
        _store.SetAvailableSpace(0);

        Assert.Equal(Rows, _store.Settle(long.MaxValue, long.MaxValue, Cancellation));
        Assert.Equal(0, _pauses);
    }

    private void TakeOverCompactions()
    {
        _store.Rocks.SetOption("disable_auto_compactions", "true");
        Compact();
        (_pauses, _mostFiles) = (0, 0);
    }

    private void AssertHasYielded()
    {
        // Wine's flushes are so slow that full memtables cause each pause before level 0 has any file.
        Assert.InRange(Math.Max(_mostFiles, Files), Needs.IsWine ? 0 : 1, CompactionDebt.FilesToDelay - 1);
        Assert.NotEqual(0, _pauses);
    }

    private void OnPause(TimeSpan duration)
    {
        if (_uselessPauses is not null)
        {
            _uselessPauses.Add(duration);
            return;
        }

        _pauses++;
        _mostFiles = Math.Max(_mostFiles, Files);
        Compact();
    }

    private void Compact()
    {
        foreach (var family in _store.Rocks.Families)
        {
            _store.Rocks.Rewrite(family, isExclusive: true);
        }
    }
}
