using RaftCluster.Node.Features.Documents;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>A room at the limits of its document, and of the node's memory.</summary>
public sealed class RoomLimitTests : RoomTestBase
{
    private const int Image = 2_600_000;

    [Fact]
    public async Task Full_document_takes_removals_and_no_insertions()
    {
        var editor = Fill();
        Edit(editor, Updates.Of([], new ClockRange(1, 0, 9)));
        Assert.Equal(6, Rows.Count);

        Edit(editor, Updates.Insert(1, 5 * Image, 1000));
        Send(editor, Updates.Answer(Updates.Insert(1, 0, (5 * Image) + 1000)));
        Commit();

        Assert.Equal(6, Rows.Count);
        Assert.True(editor.IsClosed);
        Assert.Equal(CloseReason.Full, await editor.Closed);
    }

    [Fact]
    public void Author_empties_a_full_document_after_a_rejected_update()
    {
        Room.Leave(Fill());
        var state = Updates.Collected(1, 6 * Image);
        var editor = new Editor(mayWrite: true);
        Room.Join(editor);

        Send(editor, Updates.Answer(state), [102, 1, 7]);
        Commit();
        Assert.Empty(Got(editor).OfType<EditorMessage.SaveCheck>());
        Send(editor, Updates.Answer(state));
        Commit();

        Assert.Equal(state, Assert.Single(DocumentRow.Read(Assert.Single(Rows).Value)!).Bytes);
        Assert.Single(Got(editor).OfType<EditorMessage.SaveCheck>());
    }

    [Fact]
    public void State_longer_than_a_row_is_folded_in_steps_that_lose_nothing()
    {
        var editor = Join();
        for (var at = 0; at < 7; at++)
        {
            Edit(editor, Updates.Insert(1, at * 1_000_000, 1_000_000));
        }

        var state = Updates.Insert(1, 0, 7_000_000);
        Send(editor, Updates.Answer(state));
        while (Room.HasWrites)
        {
            Commit(1);
            var stored = Rows.Values.SelectMany(row => DocumentRow.Read(row)!).Select(update => update.Outline);
            Assert.True(UpdateOutline.Union([.. stored]).Covers(UpdateOutline.Read(state)!));
        }

        Assert.Equal(4, Rows.Count);
        Assert.All(Rows.Keys, id => Assert.Equal(DocumentRow.FoldMark, id[0]));
    }

    [Fact]
    public void Fold_waits_for_the_rows_that_the_room_has_written()
    {
        var editor = Join();
        Edit(editor, Updates.Insert(1, 0));
        Send(editor, Messages.OfUpdate(Updates.Insert(1, 1)));
        var write = Room.NextWrite()!;
        Room.Finish(write, rejection: null);
        Send(editor, Messages.OfUpdate(Updates.Insert(1, 2)));
        Assert.False(Room.MustCatchUp);

        // The table has no space for the third update, so the editor is asked for its complete state.
        Room.Finish(Room.NextWrite()!, new CloseReason(CloseReason.Later, "full") { IsForSpace = true });
        Send(editor, Updates.Answer(Updates.Insert(1, 0, 3)));
        Assert.True(Room.MustCatchUp);

        Apply(new RowChange(write.Id, DocumentRow.Write(write.Updates)));
        Assert.False(Room.MustCatchUp);
        Commit();
        Assert.Single(Rows);
    }

    [Fact]
    public void Rows_of_a_long_fold_cause_no_other_fold()
    {
        var editor = Join();

        Apply(RowOf("~a", Updates.Insert(1, 0, Image)), RowOf("~b", Updates.Insert(2, 0, Image)));

        Assert.Empty(Got(editor).OfType<EditorMessage.SyncRequest>());
    }

    [Theory]
    [InlineData(false, 1)]
    [InlineData(true, FoldScheduler.MinUpdates)]
    public void Collected_state_replaces_rows_unless_versions_are_kept(bool keepsVersions, int rows)
    {
        Apply(keepsVersions ? [new RowChange(DocumentRow.KeepVersionsId, "{}"u8.ToArray())] : []);
        var editor = Join();
        Type(editor, FoldScheduler.MinUpdates);

        Send(editor, Updates.Answer(Updates.Collected(1, FoldScheduler.MinUpdates)));
        Commit();

        var withContent = Rows.Values.Count(row => DocumentRow.Read(row) is [{ Outline.Collected: null }]);
        Assert.Equal(keepsVersions ? rows : 0, withContent);
        Assert.True(keepsVersions || Rows.Count == rows);
        Assert.Equal(!keepsVersions, Committed.Exists(write => write.DropsContent));
    }

    [Fact]
    public void Long_offline_edit_counts_as_saved_only_with_its_last_row()
    {
        var state = Updates.Insert(1, 0, 7_000_000);
        var editor = new Editor(mayWrite: true);
        Room.Join(editor);
        Send(editor, [102, 1, 7], Updates.Answer(state));
        Commit();

        Send(editor, Updates.Answer(state));
        while (Room.HasWrites)
        {
            Assert.Empty(Got(editor).OfType<EditorMessage.SaveCheck>());
            Commit(1);
        }

        Assert.Single(Got(editor).OfType<EditorMessage.SaveCheck>());
        var stored = Rows.Values.SelectMany(row => DocumentRow.Read(row)!).Select(update => update.Outline);
        Assert.True(UpdateOutline.Union([.. stored]).Covers(UpdateOutline.Read(state)!));
    }

    [Fact]
    public async Task Single_value_longer_than_a_row_closes_its_editor()
    {
        var (editor, update) = (Join(), Updates.Binary(1, DocumentLimits.Update));

        Edit(editor, update);
        Send(editor, Updates.Answer(update));
        Commit();

        Assert.Empty(Rows);
        Assert.True(editor.IsClosed);
        Assert.Equal(CloseReason.LongUpdate, await editor.Closed);
    }

    [Theory]
    [InlineData(1, false, false)]
    [InlineData(1, true, true)]
    [InlineData(2, false, true)]
    public void First_row_is_reported_unless_its_editor_has_just_typed_it(int client, bool isAnswer, bool isReported)
    {
        var editor = new Editor(mayWrite: true);
        var update = Updates.Insert(client, 0);
        Room.Join(editor);

        Send(editor, Updates.Presence(1, 0, "{}"), isAnswer ? Updates.Answer(update) : Messages.OfUpdate(update));
        Commit();
        Edit(editor, Updates.Insert(3, 0));

        Assert.Equal([isReported, false], Committed.Select(write => write.BeginsFromCopy));
    }

    [Fact]
    public async Task Document_of_too_many_ranges_takes_no_more()
    {
        var editor = Join();
        var ranges = Enumerable.Range(0, DocumentLimits.Ranges + 1).Select(client => new ClockRange(client, 0, 1));
        var update = new DocumentUpdate(Updates.Empty, new UpdateOutline(new([]), new([.. ranges])));

        Room.Receive(editor, new EditorMessage.Edit(update, IsResponse: false));
        Commit();
        Room.Receive(editor, new EditorMessage.Edit(update, IsResponse: true));
        Commit();

        Assert.Empty(Rows);
        Assert.True(editor.IsClosed);
        Assert.Equal(CloseReason.Fragmented, await editor.Closed);
    }

    [Fact]
    public async Task Update_beyond_the_budget_of_rooms_closes_only_its_editor()
    {
        var pool = new MemoryBudget("rooms", 1 << 20);
        Room = new Room(new DocumentMeters(), memory: new RoomMemory(pool.Open("ada"), pool));
        var ada = Join(new Editor(true, null, pool.Open("ada")));
        var bob = Join(new Editor(true, null, pool.Open("bob")));

        Edit(ada, Updates.Of([], Enumerable.Range(0, 20_000).Select(at => new ClockRange(1, 2 * at, (2 * at) + 1))));
        Edit(bob, Updates.Insert(2, 0));

        Assert.Equal((true, false), (ada.IsClosed, bob.IsClosed));
        Assert.Equal(CloseReason.Busy, await ada.Closed);
        Assert.Single(Rows);
    }

    [Fact]
    public void Writer_goes_on_in_a_room_of_a_reader_that_has_used_up_its_share()
    {
        var pool = new MemoryBudget("rooms", 1 << 20);
        using var elsewhere = pool.TryReserve(1 << 19, "guest");
        Room = new Room(new DocumentMeters(), memory: new RoomMemory(pool.Open("guest"), pool));
        var writer = Join(new Editor(true, null, pool.Open("ada")));

        Type(writer, 100);

        Assert.NotNull(elsewhere);
        Assert.Equal((false, 100), (writer.IsClosed, Rows.Count));
    }

    [Fact]
    public void Stored_document_beyond_the_budget_ends_its_room()
    {
        var pool = new MemoryBudget("rooms", 1 << 20);
        using var others = pool.TryReserve(700 << 10);
        Room = new Room(new DocumentMeters(), memory: new RoomMemory(pool.Open(), pool));

        Apply([.. Enumerable.Range(0, 2000).Select(at => RowOf($"{at}", Updates.Insert(1, at)))]);

        Assert.Equal(CloseReason.Busy, Room.EndReason);
    }

    [Fact]
    public void Unread_messages_of_one_token_take_half_of_their_budget_at_most()
    {
        var pool = new MemoryBudget("messages", 1 << 20);
        var readers = Enumerable.Range(0, 20).Select(_ => Join(new Editor(false, null, pool.Open("guest")))).ToList();
        var writer = Join(new Editor(true, null, pool.Open("ada")));
        Send(writer, Updates.Presence(1, 0, $"\"{new string('x', 16_000)}\""));

        readers.ForEach(reader => Send(reader, [.. Enumerable.Repeat<byte[]>([Messages.QueryAwareness], 50)]));
        Send(writer, [Messages.QueryAwareness]);

        Assert.InRange(pool.Used, 1, (pool.Maximum / 2) + (16 << 10));
        Assert.True(readers.TrueForAll(reader => reader.IsClosed) && !writer.IsClosed);
        readers.ForEach(reader => reader.Release());
        Assert.NotEmpty(Got(writer));
        Assert.Equal(0, pool.Used);
    }

    [Fact]
    public void Long_update_for_many_editors_counts_once_until_all_have_it()
    {
        var pool = new MemoryBudget("messages", 4 << 20);
        Room = new Room(new DocumentMeters(), memory: new(new MemoryBudget("rooms", 8 << 20).Open(), pool));
        var readers = Enumerable.Range(0, 20).Select(_ => Join(new Editor(false, null, pool.Open()))).ToList();

        Edit(Join(), Updates.Insert(1, 0, 1_000_000));

        Assert.InRange(pool.Used, 1_000_000, 1_001_000);
        Assert.All(readers, reader => Assert.IsType<EditorMessage.Edit>(Assert.Single(Got(reader))));
        Assert.Equal(0, pool.Used);
    }

    private Editor Fill()
    {
        var editor = Join();
        for (var at = 0; at < 5; at++)
        {
            Edit(editor, Updates.Insert(1, at * Image, Image));
        }

        return editor;
    }
}
