using CsCheck;
using RaftCluster.Node.Features.Documents;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>The rules of a room, without a node.</summary>
public sealed class RoomTests : RoomTestBase
{
    [Fact, Long]
    public void Model_loses_nothing_that_was_saved_or_seen()
    {
        var folds = 0L;
        Gen.Select(Gen.Int, Gen.Int[500, 8000], Gen.Bool)
            .Seeded()
            .Sample(
                (seed, steps, allReturn) =>
                {
                    var model = new RoomModel(seed);
                    for (var step = 0; step < steps; step++)
                    {
                        model.Step();
                    }

                    model.Finish(allReturn);
                    folds += model.Meters.Folds.Count;
                },
                iter: 30
            );

        Assert.True(folds >= 10, $"only {folds} folds");
    }

    [Fact]
    public void Saved_waits_for_the_first_sync_answer_and_its_commit()
    {
        var editor = new Editor(mayWrite: true);
        Room.Join(editor);
        Send(editor, [102, 1, 7]);
        Commit();
        Assert.Empty(Got(editor).OfType<EditorMessage.SaveCheck>());

        Send(editor, Updates.Answer(Updates.Insert(1, 0)));
        Assert.Empty(Got(editor));

        Commit();
        Assert.Equal([102, 1, 7], Assert.IsType<EditorMessage.SaveCheck>(Assert.Single(Got(editor))).Message);
    }

    [Fact]
    public void Updates_that_wait_share_a_row_and_known_ones_take_none()
    {
        var editor = Join();
        Send(editor, Messages.OfUpdate(Updates.Insert(1, 0)), Messages.OfUpdate(Updates.Insert(1, 1)));
        Commit();
        Send(editor, Messages.OfUpdate(Updates.Insert(1, 0, 2)));
        Commit();

        Assert.Single(Rows);
    }

    [Fact]
    public void Fold_of_moreRows_than_a_transaction_holds_leaves_one()
    {
        var editor = Join();
        Type(editor, 2500);
        Assert.Single(Got(editor).OfType<EditorMessage.SyncRequest>());

        Send(editor, Updates.Answer(Updates.Insert(1, 0, 2500)));
        Commit();

        Assert.Single(Rows);
        Assert.False(editor.IsClosed);
    }

    [Fact]
    public void Silent_editor_is_passed_over_after_thirty_seconds()
    {
        Editor[] editors = [Join(), Join()];
        Type(editors[0], FoldScheduler.MinUpdates);
        var silent = Assert.Single(editors, editor => Got(editor).OfType<EditorMessage.SyncRequest>().Any());
        var other = editors.Single(editor => editor != silent);

        Room.Tick(TimeSpan.FromSeconds(29));
        Assert.Empty(Got(other).OfType<EditorMessage.SyncRequest>());
        Room.Tick(TimeSpan.FromSeconds(30));
        Assert.Single(Got(other).OfType<EditorMessage.SyncRequest>());
    }

    [Theory]
    [InlineData(299, 0)]
    [InlineData(300, 1)]
    public void Room_that_folds_early_asks_after_fewer_updates(int updates, int questions)
    {
        Room = new Room(new DocumentMeters(), FoldScheduler.MaxEarly);
        var editor = Join();

        Type(editor, updates);

        Assert.Equal(questions, Got(editor).OfType<EditorMessage.SyncRequest>().Count());
    }

    [Fact]
    public void State_too_long_to_fold_does_not_close_its_editor()
    {
        var editor = Join();
        Type(editor, FoldScheduler.MinUpdates);

        Room.Receive(editor, new EditorMessage.LongResponse());

        Assert.False(editor.IsClosed);
        Assert.Equal(FoldScheduler.MinUpdates, Rows.Count);
    }

    [Fact]
    public void Row_removed_by_hand_comes_back_from_an_editor()
    {
        var editor = Join();
        Type(editor, 3);
        Apply(new RowChange(Rows.Keys.First(), null));

        Room.Tick(TimeSpan.FromSeconds(1));
        Assert.Empty(Got(editor));
        Room.Tick(TimeSpan.FromSeconds(6));
        Assert.IsType<EditorMessage.SyncRequest>(Assert.Single(Got(editor)));
    }

    [Fact]
    public async Task Editor_that_never_reads_is_closed_and_others_stay()
    {
        var (writer, stalled) = (Join(), Join());
        for (var client = 1; client <= 4; client++)
        {
            Send(writer, Messages.OfUpdate(Updates.Insert(client, 0, 3_000_000)));
            Commit();
        }

        Assert.Equal((false, true), (writer.IsClosed, stalled.IsClosed));
        Assert.Equal(CloseReason.Slow, await stalled.Closed);
    }

    [Fact]
    public void Presence_is_passed_on_once_and_ends_at_the_same_clock()
    {
        var (ada, bob) = (Join(), Join());
        Send(ada, Updates.Presence(1, 5, """{"name":"Ada"}"""));
        Send(bob, Updates.Presence(1, 5, """{"name":"Ada"}"""), Updates.Presence(1, 5, null));
        Assert.Equal([(1, 5, true)], PresenceAt(bob));
        Assert.Equal([(1, 5, true)], PresenceAt(Join(keepsMessages: true)));

        Room.Leave(ada);

        Assert.Equal([(1, 5, false)], PresenceAt(bob));
        Assert.Empty(PresenceAt(Join(keepsMessages: true)));
    }

    [Fact]
    public void Too_much_presence_is_dropped_and_its_editor_stays()
    {
        var (ada, bob) = (Join(), Join());

        Send(ada, Updates.Presence(1, 1, $"\"{new string('x', DocumentLimits.Presence)}\""));
        Send(ada, Updates.Presence(1, WireReader.MaxSafeInteger + 1, "{}"), Updates.Presence(1, 2, "{}"));

        Assert.Equal([(1, 2, true)], PresenceAt(bob));
        Assert.False(ada.IsClosed);
    }

    [Fact]
    public void Reader_cannot_replace_the_presence_of_a_writer()
    {
        var (writer, reader) = (Join(), Join(new Editor(mayWrite: false)));
        Send(writer, Updates.Presence(1, 0, "{}"));

        Send(reader, Updates.Presence(1, 9, "{}"), Updates.Presence(1, 10, null), Updates.Presence(2, 0, "{}"));

        Assert.Equal([(2, 0, true)], PresenceAt(writer));
    }

    [Fact]
    public void Editor_gets_all_that_it_lacks_as_one_update_and_none_before()
    {
        var (author, visitor) = (Join(), new Editor(mayWrite: true));
        Edit(author, Updates.Insert(1, 0, 11));
        Room.Join(visitor);
        Edit(author, Updates.Of([], new ClockRange(1, 0, 11)));
        Edit(author, Updates.Insert(1, 11, 5));

        Send(visitor, Messages.OfSyncRequest(new ClockSet([new ClockRange(1, 0, 4)])));

        var lacked = Assert.Single(Got(visitor).OfType<EditorMessage.Edit>());
        Assert.True(lacked.IsResponse);
        Assert.Equal([new ClockRange(1, 4, 16)], lacked.Update.Outline.Items.Ranges.ToArray());
        Assert.Equal([new ClockRange(1, 0, 11)], lacked.Update.Outline.Removals.Ranges.ToArray());
    }

    [Fact]
    public void Rows_of_one_transaction_reach_an_editor_as_one_update()
    {
        var editor = Join();

        Apply(RowOf("a", Updates.Of([], new ClockRange(1, 0, 1))), RowOf("b", Updates.Insert(1, 0, 2)));

        var update = Assert.IsType<EditorMessage.Edit>(Assert.Single(Got(editor))).Update;
        Assert.Equal((1, 1), (update.Outline.Items.Ranges.Length, update.Outline.Removals.Ranges.Length));
    }

    [Fact]
    public void QuietRoom_sends_heartbeats()
    {
        var editor = Join();

        Room.Tick(TimeSpan.FromSeconds(15));

        Assert.Empty(Assert.IsType<EditorMessage.PresenceUpdate>(Assert.Single(Got(editor))).States);
    }
}
