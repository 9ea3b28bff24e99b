using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// The documents that are open on this node, which is the leader. Each has one room, which all its editors share.
/// </summary>
internal sealed class Rooms(ChangeHub hub, IRoomHost host, NodeBudgets budgets) : IAsyncDisposable
{
    private readonly Lock _lock = new();

    // The room that a new editor of each document joins.
    private readonly Dictionary<DocumentName, OpenRoom> _open = [];

    // Every room that still runs, with its task. It includes those that a newer room has replaced in _open.
    private readonly Dictionary<OpenRoom, Task> _running = [];
    private int _editors;
    private bool _isStopped;

    public ChangeHub Hub => hub;

    public IRoomHost Host => host;

    public DocumentMeters Meters { get; } = new();

    public NodeBudgets Budgets => budgets;

    /// <summary>
    /// The permit to parse or build a long message, which takes several times its length in memory. It is never held
    /// while waiting for a socket.
    /// </summary>
    public SemaphoreSlim LongMessages { get; } = new(1);

    public int Editors => Volatile.Read(ref _editors);

    /// <summary>
    /// Admits an editor to a document's room, until <see cref="Leave"/>. The editor may be closed when this returns.
    /// </summary>
    /// <param name="term">The term in which this node leads.</param>
    public async Task<OpenRoom> JoinAsync(DocumentName name, Editor editor, long term)
    {
        OpenRoom? room;
        Task? joined;
        lock (_lock)
        {
            // TryJoin returns null if the room has ended, or belongs to another term. A new room then replaces it.
            joined = _open.TryGetValue(name, out room) ? room.TryJoin(editor, term) : null;
            if (room is null || joined is null)
            {
                room = new OpenRoom(this, name, term, editor.Owner);
                joined = room.TryJoin(editor, term)!;
                Start(room);
            }
        }

        _ = Interlocked.Increment(ref _editors);
        // TryJoin has only queued the editor. The room's own loop admits it, and completes the task.
        room.Wake();
        await joined;
        return room;
    }

    public void Leave(OpenRoom room, Editor editor)
    {
        room.Leave(editor);
        editor.Release();
        _ = Interlocked.Decrement(ref _editors);
    }

    /// <summary>Closes all editors, which then reconnect to another node.</summary>
    /// <returns>Completes when no room runs any more.</returns>
    public Task StopAsync()
    {
        KeyValuePair<OpenRoom, Task>[] running;
        lock (_lock)
        {
            _isStopped = true;
            running = [.. _running];
        }

        Array.ForEach(running, static room => room.Key.End(CloseReason.Stopping));
        return Task.WhenAll(running.Select(static room => room.Value));
    }

    public async ValueTask DisposeAsync() => await StopAsync();

    /// <summary>Runs a new room, or ends it at once if the node is stopping. The caller holds the lock.</summary>
    private void Start(OpenRoom room)
    {
        if (_isStopped)
        {
            room.End(CloseReason.Stopping);
            return;
        }

        _open[room.Name] = room;
        _running[room] = BackgroundTasks.WatchAsync("document rooms", OnFailure.Log, Task.Run(() => RunAsync(room)));
    }

    private async Task RunAsync(OpenRoom room)
    {
        await room.RunAsync();
        lock (_lock)
        {
            _ = _running.Remove(room);
            // A newer room of the document may have replaced this one, and must stay.
            if (_open.GetValueOrDefault(room.Name) == room)
            {
                _ = _open.Remove(room.Name);
            }
        }
    }
}
