using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

public sealed class TimelineTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(0, 99, PositionVerdict.Belongs)]
    [InlineData(7, 3, PositionVerdict.Belongs)]
    [InlineData(7, 5, PositionVerdict.Belongs)]
    [InlineData(8, 9, PositionVerdict.Belongs)]
    [InlineData(7, 6, PositionVerdict.Lost)]
    [InlineData(9, 7, PositionVerdict.Lost)]
    [InlineData(9, 2, PositionVerdict.Lost)]
    [InlineData(8, 10, PositionVerdict.Ahead)]
    [InlineData(9, 10, PositionVerdict.Ahead)]
    public void Position_belongs_if_its_timeline_has_its_revision(ulong id, long revision, PositionVerdict verdict) =>
        Assert.Equal(verdict, new Timelines([new(7, 1, 3), new(8, 4, 6)], Revision: 9).Judge(new(id, revision)));

    [Fact]
    public void First_revision_of_a_term_begins_a_timeline_that_outlasts_a_restart()
    {
        using (var store = RowStore.Open(_folder.Path))
        {
            Apply(store, term: 1, id: 10, Put("a"), format: 6);
            Apply(store, term: 1, id: 11, Put("a"));
            Apply(store, term: 1, id: 12, Put("a"));
            Apply(store, term: 2, id: 13, Delete("absent"));
            Apply(store, term: 3, id: 14, Put("a"));
        }

        using var opened = RowStore.Open(_folder.Path);
        Assert.Equal([new Timeline(11, Term: 1, First: 2), new(14, Term: 3, First: 4)], opened.Timelines.Listed);
        Assert.Equal(4, opened.Timelines.Revision);
    }

    [Fact]
    public void List_has_an_end_and_knows_what_it_has_forgotten()
    {
        var timelines = new Timelines([], Revision: 0);
        for (var term = 1; term <= Timelines.MaxCount + 2; term++)
        {
            timelines = new Timelines(timelines.After(new RequestId(0, (ulong)term), term), Revision: term);
        }

        Assert.Equal(Timelines.MaxCount, timelines.Listed.Length);
        Assert.Equal(PositionVerdict.Forgotten, timelines.Judge(new(Timeline: 2, Revision: 2)));
        Assert.Equal(PositionVerdict.Belongs, timelines.Judge(new(Timeline: 3, Revision: 3)));
    }

    [Fact]
    public void Stored_list_has_the_bytes_that_its_page_describes() =>
        Assert.Equal(
            "01" + "0700000000000000" + "0100000000000000" + "0300000000000000",
            Convert.ToHexString(Timelines.Encode([new(7, 1, 3)]))
        );

    private static void Apply(RowStore store, long term, ulong id, Command command, int format = 7) =>
        store.Apply(
            store.Applied.Index + 1,
            term,
            EntryCodec.ComposeEntryForVersion(format, new RequestId(0, id), 1, [EntryCodec.EncodeTransaction(command)])
        );
}
