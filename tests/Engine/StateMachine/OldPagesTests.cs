using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>The pages of a list at an old revision read each later change once.</summary>
public sealed class OldPagesTests : IDisposable
{
    private const int Unrelated = 300;

    // After this many such transactions, a page no longer reads the change log.
    private const int LongAgo = 60;

    private static readonly string[] _keys = [.. Enumerable.Range(0, 100).Select(static row => $"k{row:d2}")];

    private readonly TemporaryFolder _folder = new();
    private readonly RowStore _store;
    private readonly long _old;

    public OldPagesTests()
    {
        _store = RowStore.Open(_folder.Path, new RowStoreOptions { IndexesInBackground = false });
        _store.Do([.. _keys.Select(static key => Put(key))]);
        _old = _store.Applied.Revision;
    }

    public void Dispose()
    {
        _store.Dispose();
        _folder.Dispose();
    }

    [Fact]
    public void Later_page_does_not_read_unrelated_writes_again()
    {
        WriteElsewhere();

        Assert.InRange(StepsOfPage("k00", _old), Unrelated - 1, 2 * Unrelated);
        _store.Do(Delete("k15"));
        Assert.InRange(StepsOfPage("k10", _old), 0, 40);
    }

    [Fact]
    public void Page_does_not_search_the_versions_of_rewritten_rows()
    {
        for (var round = 0; round < 10; round++)
        {
            _store.Do([.. _keys.Select(key => Put(key, $"round {round}"))]);
        }

        _store.Flush();
        StepsOfPage("k00", _old);

        Assert.InRange(StepsOfPage("k10", _old), 0, StepsOfPage("k10", _store.Applied.Revision) + 2);
        using var view = _store.Read();
        Assert.Equal(_keys.Length, view.Range(Table, KeyRange.All, _old).Count(row => row.Revision <= _old));
    }

    [Fact]
    public void Pages_from_long_ago_learn_where_the_old_versions_are()
    {
        WriteElsewhere(LongAgo);
        for (var round = 0; round < 10; round++)
        {
            _store.Do([.. _keys.Select(key => Put(key, $"round {round}"))]);
        }

        _store.Flush();
        var steps = Enumerable.Range(0, 8).Select(_ => StepsOfPage("k00", _old, _keys.Length)).ToList();

        // It passes each row and its one version in the history, but searches the history for only one row.
        Assert.InRange(steps[^1], 0, (2 * _keys.Length) + 10);
    }

    [Fact]
    public void Any_range_has_the_old_rows_while_they_are_deleted()
    {
        var random = new Random(1);
        using var first = _store.Read();
        for (var round = 0; round < 12; round++)
        {
            using var previous = _store.Read();
            var deleted = random.Next(_keys.Length - 3);
            _store.Do(Delete(_keys[deleted]), Put(_keys[deleted + 1], "new"), Put(_keys[deleted] + "x"));
            if (round == 10)
            {
                var clearing = new Clearing(Transaction.Of(), Table, Range("k40", "k50"), default);
                _store.DoEncoded(EntryCodec.EncodeTransaction(clearing));
            }

            WriteElsewhere();
            using var newest = _store.Read();
            foreach (var view in new[] { newest, previous, first, newest, newest })
            {
                var (from, to) = (random.Next(50), random.Next(50, _keys.Length));
                var descending = random.Next(2) == 0;
                var keys = view.Range(Table, Range(_keys[from], _keys[to]), _old, descending)
                    .Select(static row => Text(row.Key));
                Assert.Equal(_keys[from..to], descending ? keys.Reverse() : keys);
            }
        }
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Pages_equal_the_rows_of_each_revision(bool isLongAgo)
    {
        var random = new Random(2);
        List<(long Revision, string[] Rows)> states = [];
        for (var round = 0; round < 60; round++)
        {
            // Long values and deletes interrupt the chain of a row's versions.
            _store.Do([
                .. _keys
                    .Where((_, row) => random.Next(10) <= row % 10)
                    .Select(key =>
                        random.Next(100) switch
                        {
                            0 => Delete(key),
                            1 or 2 => Put(key, new string('v', FormerVersions.MaxRowLength)),
                            _ => Put(key, $"{round}"),
                        }
                    ),
            ]);
            using var now = _store.Read();
            states.Add((now.Position.Revision, Describe(now.Range(Table, KeyRange.All, now.Position.Revision))));
        }

        WriteElsewhere(times: isLongAgo ? LongAgo : 0);
        using var view = _store.Read();
        Assert.All(
            states,
            state =>
            {
                Assert.Equal(state.Rows, Describe(view.Range(Table, KeyRange.All, state.Revision)));
                Assert.Equal(state.Rows, Describe(view.Range(Table, KeyRange.All, state.Revision, true).Reverse()));
            }
        );

        static string[] Describe(IEnumerable<Row> rows) =>
            [.. rows.Select(static row => $"{Text(row.Key)} {row.Revision} {row.Value.Length}")];
    }

    private long StepsOfPage(string start, long revision, int rows = 10)
    {
        using var view = _store.Read();
        var before = ScannedKeys.All;
        Assert.Equal(rows, view.Range(Table, Range(start, ""), revision).Take(rows).Count());
        return ScannedKeys.All - before;
    }

    private void WriteElsewhere(int times = 1)
    {
        for (var left = times; left > 0; left--)
        {
            _store.Do([.. Enumerable.Range(0, Unrelated).Select(static row => Put($"{row}", table: "other"))]);
        }
    }
}
