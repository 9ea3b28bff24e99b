using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>Every kind of scan pays for removed rows only once.</summary>
public sealed class RowCursorTests : IDisposable
{
    private const int Rows = 1_000;

    private readonly TemporaryFolder _folder = new();
    private readonly RowStore _store;

    public RowCursorTests()
    {
        _store = RowStore.Open(_folder.Path, new RowStoreOptions { IndexesInBackground = false });
        _store.Do(Put("a"), Put("z"));
        Fill("m", Rows);
    }

    public void Dispose()
    {
        _store.Dispose();
        _folder.Dispose();
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Range_in_a_write_walks_through_deleted_rows_once(bool descending)
    {
        _store.Do(DeleteRange("m", "n"));
        var range = new Operation.Range(Table, default, default, Limit: 10, Descending: descending);

        Assert.InRange(StepsOf(() => _store.Do(range)), Rows, 4 * Rows);
        _store.Do(Put("m0500"));
        Assert.InRange(StepsOf(() => _store.Do(range)), 0, 20);
    }

    [Fact]
    public void Range_in_the_entry_of_a_large_delete_reads_none_of_its_rows()
    {
        var clearing = ClearingOf("m", "n", new KnownSize(_store.Applied.Revision, new TableSize(Rows, Rows * 6)));
        var read = EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Range(Table, default, default, 10)));

        Assert.InRange(StepsOf(() => _store.Apply(3, 1, EntryOf(3, clearing, read))), 0, 20);
    }

    [Fact]
    public void Count_jumps_also_behind_many_rows()
    {
        Fill("b", 1_500);
        _store.Do(DeleteRange("m", "n"));
        using var view = _store.Read();
        Assert.Equal(1_502, view.Count(Table, KeyRange.All, view.Position.Revision));

        Assert.InRange(StepsOf(() => view.Count(Table, KeyRange.All, view.Position.Revision)), 0, 1_520);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Old_revisions_share_one_walk_through_the_history(bool descending)
    {
        _store.Do(DeleteRange("m", "n"));
        var old = _store.Applied.Revision;
        _store.Do(Put("m0500"), Put("m0"), Put("m9"));

        // After a large delete, the change log no longer tells which rows have changed.
        _store.DoEncoded(ClearingOf("z", ""));
        using var view = _store.Read();

        Assert.InRange(StepsAt(old, rows: 2), Rows, 10 * Rows);
        Assert.InRange(StepsAt(old, rows: 2), 0, 20);
        Assert.InRange(StepsAt(old + 1, rows: 3), 0, 20);

        long StepsAt(long revision, int rows) =>
            StepsOf(() => Assert.Equal(rows, view.Range(Table, KeyRange.All, revision, descending).Count()));
    }

    [Fact]
    public void Page_from_before_a_delete_walks_through_its_markers_once()
    {
        var old = _store.Applied.Revision;
        _store.Do(DeleteRange("m", "n"));
        using var view = _store.Read();
        var page = view.Range(Table, KeyRange.All, old).Take(3).Select(row => Text(row.Key));

        Assert.InRange(StepsOf(Read), Rows, 4 * Rows);
        Assert.InRange(StepsOf(Read), 0, 20);

        void Read() => Assert.Equal("a m0000 m0001", string.Join(' ', page));
    }

    private static byte[] ClearingOf(string start, string end, KnownSize known = default) =>
        EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), Table, Range(start, end), known));

    private static long StepsOf(Action read)
    {
        var before = ScannedKeys.All;
        read();
        return ScannedKeys.All - before;
    }

    private void Fill(string prefix, int count) =>
        _store.Do([.. Enumerable.Range(0, count).Select(row => Put($"{prefix}{row:d4}"))]);
}
