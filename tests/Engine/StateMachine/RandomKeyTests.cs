using System.Collections.Immutable;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>Lists over random keys that come and go stay cheap, although nothing removes the tombstones.</summary>
public sealed class RandomKeyTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly Random _random = new(1);
    private readonly RowStore _store;
    private ImmutableSortedSet<string> _keys = ImmutableSortedSet.Create<string>(StringComparer.Ordinal);

    public RandomKeyTests() =>
        _store = RowStore.Open(_folder.Path, new RowStoreOptions { IndexesInBackground = false });

    public void Dispose()
    {
        _store.Dispose();
        _folder.Dispose();
    }

    [Theory]
    [InlineData(10, 1, false), InlineData(10, 10, true), InlineData(10, 100, false)]
    [InlineData(300, 50, false), InlineData(300, 50, true)]
    public void Lists_skip_few_of_the_tombstones(int rows, int replacedPerList, bool descending)
    {
        const int deletes = 6_000;
        var lists = deletes / replacedPerList;
        Replace(removed: 0, added: rows);

        var skipped = 0L;
        for (var list = 0; list < lists; list++)
        {
            for (var left = replacedPerList; left > 0; left -= rows)
            {
                Replace(Math.Min(left, rows), Math.Min(left, rows));
            }

            using var view = _store.Read();
            skipped += WriteScanTests.TombstonesOf(() => Check(view, _keys, KeyRange.All, descending, rows));
        }

        // Without gaps, the average list would pass half of all deletes.
        Assert.InRange(skipped / lists, 0, rows == 10 ? 50 : deletes / 6);
    }

    [Fact]
    public void Old_views_and_revisions_keep_their_rows()
    {
        List<(IRowReader View, ImmutableSortedSet<string> Keys)> views = [];
        for (var round = 0; round < 400; round++)
        {
            // Bursts displace the keys that gaps remember.
            Replace(_keys.Count > 40 ? _keys.Count - 20 : _random.Next(10), round % 90 == 89 ? 600 : _random.Next(40));
            views.Add((_store.Read(), _keys));
            for (var read = 0; read < 4; read++)
            {
                var (view, keys) = views[^(1 + (read % 2 * _random.Next(Math.Min(views.Count, 30))))];
                var range = read == 0 ? KeyRange.All : Range(NextKey(), "");
                Check(view, keys, range, descending: _random.Next(2) == 0, limit: _random.Next(1, 60));
                var past = views[^1].View.Range(Table, KeyRange.All, view.Position.Revision).Take(5);
                Assert.Equal(keys.Take(5), past.Select(static row => Text(row.Key)));
            }
        }

        views.ForEach(static each => each.View.Dispose());
    }

    private static void Check(IRowReader view, IEnumerable<string> keys, KeyRange range, bool descending, int limit)
    {
        var expected = (descending ? keys.Reverse() : keys).Where(key => range.Contains(Bytes(key)));
        var found = view.List(Table, range, view.Position.Revision, descending).Select(static row => Text(row.Key));
        Assert.Equal(expected.Take(limit), found.Take(limit));
    }

    // There are few enough of them that some come back.
    private string NextKey() => $"{_random.Next(100_000):d5}";

    private void Replace(int removed, int added)
    {
        var gone = _keys.OrderBy(_ => _random.Next()).Take(removed).ToList();
        var fresh = Enumerable.Range(0, added).Select(_ => NextKey()).Distinct().Except(gone).ToList();
        _store.Do([.. gone.Select(static key => Delete(key)), .. fresh.Select(static key => Put(key))]);
        _keys = _keys.Except(gone).Union(fresh);
    }
}
