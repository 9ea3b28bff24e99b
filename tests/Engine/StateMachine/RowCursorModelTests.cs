using System.Collections.Immutable;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>
/// Scans against a sorted dictionary for each revision. The store remembers even tiny gaps, and must apply every entry
/// like a replica that has no readers and finds none.
/// </summary>
public sealed class RowCursorModelTests : IDisposable
{
    private const int Keys = 60;

    private static readonly RowStoreOptions _options = new()
    {
        MinGapSteps = 3,
        StepsBeforeSkip = 2,
        CountRunChanges = 16,
        BlockCacheBytes = 4 << 20,
    };

    private readonly TemporaryFolder _folder = new();
    private readonly RowStore _replica;
    private readonly List<ImmutableSortedDictionary<string, string>> _model =
    [
        ImmutableSortedDictionary.Create<string, string>(StringComparer.Ordinal),
    ];

    private readonly List<byte[]> _log = [];
    private readonly List<IRowReader> _views = [];
    private RowStore _store;

    public RowCursorModelTests()
    {
        _store = RowStore.Open(_folder.Sub("store"), _options);
        _replica = RowStore.Open(_folder.Sub("replica"), _options with { MinGapSteps = int.MaxValue });
    }

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, 6)];

    public void Dispose()
    {
        CloseViews();
        _store.Dispose();
        _replica.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public void Scans_equal_the_model_at_old_revisions_and_after_crashes() => Run(new Random(0), steps: 120);

    [Theory, Long, MemberData(nameof(Seeds))]
    public void Scans_equal_the_model_in_long_histories(int seed) => Run(new Random(seed), steps: 600);

    [Fact, Long]
    public async Task Gaps_that_readers_find_during_an_entry_hide_no_row()
    {
        var random = new Random(1);
        var writing = Task.Run(
            () =>
            {
                while (_log.Count < 1_000)
                {
                    ApplyEntry(random);
                }
            },
            TestContext.Current.CancellationToken
        );

        for (var bounds = new Random(2); !writing.IsCompleted; )
        {
            using var view = _store.Read();
            _ = view.Count(Table, RandomRange(bounds), view.Position.Revision);
        }

        await writing;
        Assert.Equal(_model[^1].Keys, _store.Keys(KeyRange.All));
    }

    // A key followed by a zero byte is the bound of a gap after that key.
    private static string KeyOf(int number) => $"{number / 2:d2}{(number % 2 == 0 ? "" : "\0")}";

    private static KeyRange RandomRange(Random random)
    {
        var first = random.Next(Keys);
        var end = random.Next(4) == 0 ? "" : KeyOf(first + random.Next(1, Keys / 2));
        return Range(random.Next(4) == 0 ? "" : KeyOf(first), end);
    }

    private static string TextOf(IEnumerable<Row> rows) =>
        string.Join(' ', rows.Select(row => $"{Text(row.Key)}={Text(row.Value)}"));

    private string Expected(long revision, KeyRange range, bool descending, int limit)
    {
        var rows = _model[(int)revision].Where(row => range.Contains(Bytes(row.Key)));
        return string.Join(
            ' ',
            (descending ? rows.Reverse() : rows).Take(limit).Select(row => $"{row.Key}={row.Value}")
        );
    }

    private void Run(Random random, int steps)
    {
        var stop = TestContext.Current.CancellationToken;
        for (var step = 1; step <= steps; step++)
        {
            _store.Settle(random.Next(3) == 0 ? random.Next(100) : 0, long.MaxValue, stop);
            _store.SweepHistory(random.Next(1, 20), stop);
            if (step % 70 == 0)
            {
                _store.Flush();
            }

            if (step % 90 == 0)
            {
                Crash();
            }

            ApplyEntry(random);
            _views.Add(_store.Read());
            for (var read = 0; read < 6; read++)
            {
                Check(random, _views[Math.Max(0, _views.Count - 1 - (random.Next(2) * random.Next(8)))]);
            }
        }
    }

    private void Check(Random random, IRowReader view)
    {
        var newest = view.Position.Revision;
        var wanted = random.Next(3) switch
        {
            0 => newest,
            1 => newest - random.Next(40),
            _ => (newest - random.Next(200)) / 50 * 50,
        };
        var revision = Math.Max(view.OldestRevision, wanted);
        var (range, descending, limit) = (RandomRange(random), random.Next(2) == 0, random.Next(1, Keys));
        var expected = Expected(revision, range, descending, limit);

        Assert.Equal(expected, TextOf(view.List(Table, range, revision, descending).Take(limit)));
        Assert.Equal(expected, TextOf(view.Range(Table, range, revision, descending).Take(limit)));
    }

    /// <summary>Applies some writes and a scan, which must see them, as one entry.</summary>
    private void ApplyEntry(Random random)
    {
        List<byte[]> transactions = [.. Enumerable.Range(0, random.Next(8)).Select(_ => NextWrite(random))];
        var (range, descending) = (RandomRange(random), random.Next(2) == 0);
        var scan = new Operation.Range(Table, range.Start, range.End, Keys, Descending: descending);
        _log.Add(EntryOf(time: 1, [.. transactions, EntryCodec.EncodeTransaction(Transaction.Of(scan))]));

        var outcomes = _store.Apply(_log.Count, term: 1, _log[^1]);

        var scanned = (OperationResult.Ranged)((Outcome.Transacted)outcomes[^1]).Results[0];
        Assert.Equal(_model.Count - 1, _store.Applied.Revision);
        Assert.Equal(Expected(_model.Count - 1, range, descending, Keys), TextOf(scanned.Rows));
        Assert.Equal(_replica.Apply(_log.Count, term: 1, _log[^1]).Select(Describe), outcomes.Select(Describe));
        Assert.Equal(_replica.Applied, _store.Applied);
    }

    private byte[] NextWrite(Random random)
    {
        var (rows, range, kind) = (_model[^1], RandomRange(random), random.Next(100));
        if (kind == 0 && _model.Count > 100)
        {
            var compaction = new Operation.Compact(_model.Count - random.Next(1, 100));
            return EntryCodec.EncodeTransaction(Transaction.Of(compaction));
        }

        if (kind >= 10)
        {
            // Some rows get many versions.
            var (key, value) = (KeyOf(kind < 50 ? random.Next(3) * 21 : random.Next(Keys)), $"{_model.Count}");
            _model.Add(rows.SetItem(key, value));
            return EntryCodec.EncodeTransaction(Put(key, value));
        }

        var left = rows.RemoveRange(rows.Keys.Where(key => range.Contains(Bytes(key))));
        if (left.Count < rows.Count)
        {
            _model.Add(left);
        }

        return kind < 3
            ? EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), Table, range, default))
            : EntryCodec.EncodeTransaction(new Command.DeleteRange(Table, range.Start, range.End));
    }

    private void Crash()
    {
        CloseViews();
        _store.Abandon();
        _store = RowStore.Open(_folder.Sub("store"), _options);
        for (var index = (int)_store.Applied.Index; index < _log.Count; index++)
        {
            _store.Apply(index + 1, term: 1, _log[index]);
        }
    }

    private void CloseViews()
    {
        _views.ForEach(view => view.Dispose());
        _views.Clear();
    }
}
