using RaftCluster.Node.Features.Documents;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>A room without a node, whose writes a test commits.</summary>
public abstract class RoomTestBase
{
    private long _revision;

    private protected Room Room { get; set; } = new(new DocumentMeters());

    private protected Dictionary<string, ReadOnlyMemory<byte>> Rows { get; } = [];

    private protected List<RoomWrite> Committed { get; } = [];

    private protected static RowChange RowOf(string id, byte[] update) =>
        new(id, DocumentRow.Write([new DocumentUpdate(update, UpdateOutline.Read(update)!)]));

    private protected List<EditorMessage> Got(Editor editor)
    {
        var messages = new List<EditorMessage>();
        while (editor.TryTake(out var next))
        {
            messages.Add(
                EditorMessage.Read(next.Message ?? next.Sync!.ToMessage(row => DocumentRow.Read(Rows[row.Id])))
            );
        }

        return messages;
    }

    private protected List<(long Client, long Clock, bool IsThere)> PresenceAt(Editor editor) =>
        [
            .. Got(editor)
                .OfType<EditorMessage.PresenceUpdate>()
                .SelectMany(present => present.States)
                .Select(state => (state.Client, state.Clock, state.Json is not null)),
        ];

    private protected Editor Join(Editor? editor = null, bool keepsMessages = false)
    {
        editor ??= new Editor(mayWrite: true);
        Room.Join(editor);
        Send(editor, Updates.Answer(Updates.Empty));
        _ = keepsMessages ? null : Got(editor);
        return editor;
    }

    private protected void Send(Editor editor, params byte[][] messages) =>
        Array.ForEach(messages, message => Room.Receive(editor, EditorMessage.Read(message)));

    private protected void Edit(Editor editor, byte[] update)
    {
        Send(editor, Messages.OfUpdate(update));
        Commit();
    }

    private protected void Type(Editor editor, int count)
    {
        for (var clock = 0; clock < count; clock++)
        {
            Edit(editor, Updates.Insert(1, clock));
        }
    }

    private protected void Apply(params RowChange[] changes)
    {
        foreach (var (id, value) in changes)
        {
            Rows.Remove(id);
            if (value is { } row)
            {
                Rows[id] = row;
            }
        }

        Room.Apply(++_revision, changes);
    }

    /// <summary>Commits the writes that wait, or only the first ones.</summary>
    private protected void Commit(int count = int.MaxValue)
    {
        while (count-- > 0 && Room.NextWrite() is { } write)
        {
            var changes = write.Removed.ConvertAll(id => new RowChange(id, null));
            if (write.Updates.Count > 0)
            {
                changes.Add(new RowChange(write.Id, DocumentRow.Write(write.Updates)));
            }

            Committed.Add(write);
            Apply([.. changes]);
            Room.Finish(write, rejection: null);
        }
    }
}
