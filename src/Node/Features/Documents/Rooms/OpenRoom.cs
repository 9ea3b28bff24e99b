using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Changes;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Runs a <see cref="Room"/>, the logic of one open Yjs document, on the leader: it feeds the room the document's
/// committed changes and the time, and proposes the room's writes. It ends with its last editor, or with the node's
/// term. The room is not thread-safe, so every call to it holds the lock.
/// </summary>
/// <remarks>
/// Two tasks use the room. <see cref="FollowAsync"/> runs for its whole life: it reads the change log, and admits new
/// editors. <see cref="WriteAsync"/> runs only while editors' updates wait to be stored.
/// </remarks>
internal sealed class OpenRoom
{
    private const int TicksBetweenTokenChecks = 4;

    private static readonly TimeSpan _tick = TimeSpan.FromMilliseconds(500);

    private readonly Lock _lock = new();
    private readonly Rooms _rooms;
    private readonly Room _room;
    private readonly RoomMemory _memory;
    private readonly long _term;

    // The caller that opened the room. Its memory and its scans count against that caller's share.
    private readonly string? _owner;

    /// <summary>Editors that wait until the room has read all that was committed before they connected.</summary>
    private readonly List<(Editor Editor, long Revision, TaskCompletionSource Done)> _joining = [];

    private ChangeCursor? _cursor;
    private Task _writing = Task.CompletedTask;
    private bool _isWriting;

    // The writing job waits for this while the room's own rows have not come back from the log (MustCatchUp). A
    // committed change or the room's end completes it.
    private TaskCompletionSource? _nextChange;
    private volatile bool _isTickDue;

    // Why the room has ended; null while it is open.
    private CloseReason? _endReason;

    public OpenRoom(Rooms rooms, DocumentName name, long term, string? owner)
    {
        _rooms = rooms;
        Name = name;
        _term = term;
        _owner = owner;
        _memory = new RoomMemory(rooms.Budgets.DocumentRooms.Open(owner), rooms.Budgets.EditorMessages);
        // Each room folds a random number of updates early, so that documents that grow in step don't fold together.
        _room = new Room(rooms.Meters, foldsEarly: RandomNumbers.Next(0, FoldScheduler.MaxEarly + 1), _memory);
    }

    public DocumentName Name { get; }

    private ChangeHub Hub => _rooms.Hub;

    /// <summary>Queues an editor for admission. The task completes when it has joined, or is closed.</summary>
    /// <returns>Null when this room has ended, or belongs to another term.</returns>
    public Task? TryJoin(Editor editor, long term)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_lock)
        {
            if (_endReason is not null || term != _term)
            {
                return null;
            }

            _joining.Add((editor, Hub.Store.Applied.Revision, done));
        }

        return done.Task;
    }

    /// <summary>Wakes the room, so that it checks for editors that have joined or left.</summary>
    public void Wake() => Volatile.Read(ref _cursor)?.Wake();

    public void Leave(Editor editor)
    {
        lock (_lock)
        {
            _room.Leave(editor);
        }

        Wake();
    }

    /// <summary>
    /// Hands an editor's message to the room, and starts the writing job if it is needed and not running.
    /// </summary>
    public void Receive(Editor editor, EditorMessage message)
    {
        var writing = default(TaskCompletionSource);
        lock (_lock)
        {
            _room.Receive(editor, message);
            if (_room.HasWrites && !_isWriting)
            {
                _isWriting = true;
                writing = new TaskCompletionSource();
                _writing = writing.Task;
            }
        }

        if (writing is not null)
        {
            BackgroundTasks.StartJob(
                "document write",
                () => WriteAsync(writing),
                failed: () =>
                {
                    End(CloseReason.Failed);
                    writing.SetResult();
                }
            );
        }
    }

    /// <summary>Reads a row's updates for a sync response, on the socket's task; null if history lacks it.</summary>
    public List<DocumentUpdate>? Read(StoredRow row, long revision)
    {
        using var view = Hub.Store.Read();
        // If the revision is compacted, the oldest one that is left may still have the row.
        return view.Get(Name.Table, Name.KeyOf(row.Id), Math.Max(revision, view.OldestRevision)) is { } stored
            ? DocumentRow.Read(stored.Value)
            : null;
    }

    /// <summary>Closes all editors, and accepts no new ones.</summary>
    public void End(CloseReason closing)
    {
        lock (_lock)
        {
            _endReason ??= closing;
            _room.Close(_endReason);
            foreach (var (editor, _, done) in _joining)
            {
                editor.Close(_endReason);
                done.SetResult();
            }

            _joining.Clear();
            _ = _nextChange?.TrySetResult();
        }

        Wake();
    }

    /// <summary>Runs until the room has ended and its last write is decided.</summary>
    public async Task RunAsync()
    {
        await BackgroundTasks.RunAsync("document room", OnFailure.Log, _ => ServeAsync(), CancellationToken.None);
        // This has an effect only if the room failed; otherwise it has already ended.
        End(CloseReason.Failed);
        await _writing;
        lock (_lock)
        {
            _memory.Release();
        }
    }

    private async Task ServeAsync()
    {
        try
        {
            End(await FollowAsync());
        }
        catch (StorageException failure)
        {
            Fail(failure);
        }
    }

    // The main loop: loads the document's rows, and then applies each committed change, handles ticks and admits
    // editors. Returns why the room ends.
    private async Task<CloseReason> FollowAsync()
    {
        var changes = new RoomChanges(Hub, Name, Apply);
        var revision = Hub.Store.Applied.Revision;
        if (!await changes.LoadAsync(revision, _owner, CancellationToken.None))
        {
            return CloseReason.Compacted;
        }

        using var cursor = new ChangeCursor(Hub, changes.Filter, revision + 1) { Owner = _owner };
        Volatile.Write(ref _cursor, cursor);
        var opened = Hub.Time.GetTimestamp();
        var ticks = 0;
        await using var clock = Hub.Time.CreateTimer(static room => ((OpenRoom)room!).OnTick(), this, _tick, _tick);
        while (true)
        {
            // The cursor passes a bounded number of transactions to Apply. Next is the first revision that it has not
            // passed on. AtEnd means that the hub, which announces new revisions to cursors, has no more for now.
            var step = await cursor.ReadAsync(changes.Begin(), CancellationToken.None);
            if (step == FeedStep.Compacted)
            {
                return CloseReason.Compacted;
            }

            if (_isTickDue && Tick(Hub.Time.GetElapsedTime(opened), ++ticks) is { } closing)
            {
                return closing;
            }

            if (AdmitWaitingEditors(cursor.Next - 1, out var hasWaitingEditors) is { } end)
            {
                return end;
            }

            if (step == FeedStep.AtEnd && hasWaitingEditors)
            {
                // An editor waits for a revision that the store has, but the hub has not announced yet. No wake-up may
                // come for it, so reposition the cursor, which makes it read from the store.
                cursor.MoveTo(cursor.Next);
            }
            else if (step == FeedStep.AtEnd)
            {
                await cursor.WaitAsync();
            }
        }
    }

    private void OnTick()
    {
        _isTickDue = true;
        Wake();
    }

    /// <summary>Gives the room the time since it was opened, and periodically checks the editors' tokens.</summary>
    /// <returns>
    /// Why the room must end: the node no longer leads, or the table no longer holds documents. Otherwise null.
    /// </returns>
    private CloseReason? Tick(TimeSpan now, int number)
    {
        _isTickDue = false;
        Editor[] editors;
        lock (_lock)
        {
            _room.Tick(now);
            editors = number % TicksBetweenTokenChecks == 0 ? [.. _room.Editors] : [];
        }

        Array.ForEach(editors, static editor => editor.CheckToken());
        return _rooms.Host.Check(Name, _term);
    }

    /// <summary>Admits the editors whose revision the room has reached, and ends a room that nobody uses.</summary>
    /// <returns>Why the room ends; null when it continues.</returns>
    private CloseReason? AdmitWaitingEditors(long appliedRevision, out bool hasWaitingEditors)
    {
        lock (_lock)
        {
            if (_room.EndReason is { } end)
            {
                hasWaitingEditors = false;
                return end;
            }

            var admitted = 0;
            for (; admitted < _joining.Count && _joining[admitted].Revision <= appliedRevision; admitted++)
            {
                _room.Join(_joining[admitted].Editor);
                _joining[admitted].Done.SetResult();
            }

            _joining.RemoveRange(0, admitted);
            hasWaitingEditors = _joining.Count > 0;
            var isUnused = !hasWaitingEditors && !_isWriting && _room.Editors.Count == 0;
            if (isUnused)
            {
                _endReason ??= CloseReason.Left;
            }

            return _endReason;
        }
    }

    private void Apply(long revision, IReadOnlyList<RowChange> changes)
    {
        lock (_lock)
        {
            _room.Apply(revision, changes);
            _ = _nextChange?.TrySetResult();
        }
    }

    // Proposes the room's writes, one at a time, until none is left.
    private async Task WriteAsync(TaskCompletionSource writing)
    {
        try
        {
            while (await TakeNextAsync() is { } write)
            {
                // WriteAsync returns null if the write was committed. One that changes no row needs no proposal.
                var rejection = write.IsEmpty ? null : await _rooms.Host.WriteAsync(Name, write);
                lock (_lock)
                {
                    _room.Finish(write, rejection);
                }
            }
        }
        catch (StorageException failure)
        {
            Fail(failure);
        }

        writing.SetResult();
    }

    // Takes the next write, once the room is ready for it. Null ends the writing job.
    private async ValueTask<RoomWrite?> TakeNextAsync()
    {
        while (true)
        {
            Task changed;
            lock (_lock)
            {
                var isOpen = _endReason is null;
                if (!isOpen || !_room.MustCatchUp)
                {
                    var next = isOpen ? _room.NextWrite() : null;
                    _isWriting = next is not null;
                    return next;
                }

                _nextChange = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
                changed = _nextChange.Task;
            }

            await changed;
        }
    }

    private void Fail(StorageException failure)
    {
        End(CloseReason.Failed);
        _rooms.Host.Fail(failure);
    }
}
