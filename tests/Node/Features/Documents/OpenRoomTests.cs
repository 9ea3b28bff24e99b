using System.Threading.Channels;
using RaftCluster.Node.Features.Documents;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Node.Features.Documents;

/// <summary>A running room on a node's rows, whose writes the test decides.</summary>
public sealed class OpenRoomTests
{
    private static readonly DocumentName _plan = new("notes", "plan");

    [Fact]
    public async Task Fold_is_planned_once_the_rows_that_the_room_wrote_are_back()
    {
        await using var node = await TestNode.LeaderAsync();
        Assert.Equal(201, (await node.SendAsync("PUT", "/v1/tables/notes", "{}")).Status);
        using (var author = await TestEditor.OpenAsync(node))
        {
            await author.SaveAsync(Updates.Insert(1, 0));
        }

        var host = new ScriptedHost();
        await using var rooms = new Rooms(node.Feeds, host, node.Services.Budgets);
        var editor = new Editor(mayWrite: true);
        var room = await rooms.JoinAsync(_plan, editor, term: 1);
        Send(Updates.Answer(Updates.Empty));

        // The room hears that this write is committed, but its row is not in the change log yet.
        Send(Messages.OfUpdate(Updates.Insert(1, 1)));
        var late = await host.NextWriteAsync();

        // The table has no space for the next one, so the editor is asked for its complete state.
        host.RejectsUpdates = true;
        Send(Messages.OfUpdate(Updates.Insert(1, 2)));
        _ = await host.NextWriteAsync();
        await Eventually.HoldsAsync("the state is requested", () => editor.IsStateRequested);
        Send(Updates.Answer(Updates.Insert(1, 0, 3)));

        Assert.Null(await new RoomHost(node.Services).WriteAsync(_plan, late));

        var fold = await host.NextWriteAsync();
        Assert.True(fold.IsFold);
        Assert.Contains(late.Id, fold.Removed);

        void Send(byte[] message) => room.Receive(editor, EditorMessage.Read(message));
    }

    /// <summary>Reports writes as committed, and stores none.</summary>
    private sealed class ScriptedHost : IRoomHost
    {
        private readonly Channel<RoomWrite> _writes = Channel.CreateUnbounded<RoomWrite>();

        public bool RejectsUpdates { get; set; }

        public ValueTask<RoomWrite> NextWriteAsync() => _writes.Reader.ReadAsync(TestContext.Current.CancellationToken);

        public CloseReason? Check(DocumentName name, long term) => null;

        public ValueTask<CloseReason?> WriteAsync(DocumentName name, RoomWrite write)
        {
            var isFull = RejectsUpdates && !write.IsFold;
            _ = _writes.Writer.TryWrite(write);
            return new(isFull ? new CloseReason(CloseReason.Later, "full") { IsForSpace = true } : null);
        }

        public void Fail(StorageException failure) => throw failure;
    }
}
