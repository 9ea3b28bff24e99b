using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// The logic of one open Yjs document, which its editors (WebSocket connections) share. It has no tasks, sockets or
/// store: <see cref="OpenRoom"/> supplies those, and calls it under a lock. Not thread-safe.
/// </summary>
/// <remarks>
/// An edit takes these steps:
/// <list type="number">
/// <item><see cref="Receive"/> queues the editor's update.</item>
/// <item>The caller proposes the queued updates as a row (<see cref="NextWrite"/>, <see cref="Finish"/>).</item>
/// <item>The committed row comes back through <see cref="Apply"/>, which broadcasts its updates.</item>
/// </list>
/// From time to time the room folds the document: it replaces the many rows with one editor's complete state. It does
/// not run Yjs, and compares updates only by their outlines, the ranges of ids that they insert and remove.
/// </remarks>
internal sealed class Room
{
    private static readonly TimeSpan _heartbeat = TimeSpan.FromSeconds(10);

    /// <summary>How long an editor whose update did not fit has to send its whole state, also on a slow link.</summary>
    private static readonly TimeSpan _stateTimeout = TimeSpan.FromMinutes(10);

    private readonly DocumentMeters _meters;
    private readonly RoomMemory _memory;
    private readonly List<Editor> _editors = [];

    // The document's committed rows. Their Union is the outline of all their updates together.
    private readonly StoredRows _rows = new();
    private readonly Presence _presence = new();

    private readonly Audience _audience;

    // The editors' messages that wait to be stored. _edits decides what is added to it.
    private readonly WriteQueue _queue;
    private readonly EditIntake _edits;
    private readonly FoldScheduler _foldScheduler;

    /// <summary>This room's writes whose committed rows it has not received yet.</summary>
    private readonly Dictionary<string, RoomWrite> _awaitingCommit = new(StringComparer.Ordinal);

    /// <summary>What the rows held before the first removal since the last tick; null without one.</summary>
    private UpdateOutline? _outlineBeforeRemovals;

    private long _revision;
    private TimeSpan _now;
    private TimeSpan _lastHeartbeat;

    /// <param name="foldsEarly">By how many updates it folds early, so that rooms do not all fold together.</param>
    /// <param name="memory">Its budget; null for none.</param>
    public Room(DocumentMeters meters, int foldsEarly = 0, RoomMemory? memory = null)
    {
        _meters = meters;
        _memory = memory ?? RoomMemory.Unlimited();
        _audience = new Audience(_editors, _memory);
        _foldScheduler = new FoldScheduler(_rows, foldsEarly);
        _queue = new WriteQueue(_rows, editor => _foldScheduler.RequestState(editor, _now));
        _edits = new EditIntake(_rows, _queue, _foldScheduler, _presence, TryReserve);
    }

    /// <summary>Why the room can't continue; null while it can.</summary>
    public CloseReason? EndReason { get; private set; }

    public IReadOnlyList<Editor> Editors => _editors;

    public bool HasWrites => !_queue.IsEmpty;

    /// <summary>
    /// Whether the next write should wait until this room's committed rows have come back through <see cref="Apply"/>.
    /// A fold removes only the rows that the room knows. Planned too early, it could free none, and exceed a quota.
    /// </summary>
    public bool MustCatchUp => _queue.IsFoldNext && _awaitingCommit.Count > 0;

    /// <summary>Adds an editor. A writer is asked for what the rows lack, which is its offline edits.</summary>
    public void Join(Editor editor)
    {
        _editors.Add(editor);
        if (editor.MayWrite)
        {
            editor.Send(Messages.OfSyncRequest(_rows.Union.Items));
        }

        if (_presence.States is { Count: > 0 } states)
        {
            editor.Send(Messages.OfPresence(states));
        }
    }

    /// <summary>Removes an editor. What it has sent is still stored.</summary>
    public void Leave(Editor editor)
    {
        _ = _editors.Remove(editor);
        _foldScheduler.OnEditorLeft(editor);
        BroadcastPresence(_presence.Leave(editor, _now), except: null);
    }

    public void Receive(Editor editor, EditorMessage message)
    {
        if (editor.IsClosed)
        {
            return;
        }

        // Updates are broadcast to an editor only after its first message, which in Yjs is always its sync request.
        editor.IsListening = true;
        switch (message)
        {
            case EditorMessage.SyncRequest request:
                RespondToSyncRequest(editor, request.Known);
                break;
            case EditorMessage.Edit edit when editor.MayWrite:
                _edits.ReceiveEdit(editor, edit);
                break;
            case EditorMessage.Edit { Update.Outline.IsEmpty: false }:
                // The editor may only read. An empty update is no attempt to write, and is ignored.
                editor.Send(Messages.PermissionDenied);
                break;
            // The "Long" messages were too long to be read, so only their kind is known.
            case EditorMessage.LongResponse:
                _edits.ReceiveTooLongResponse(editor);
                break;
            case EditorMessage.LongEdit:
                _edits.ReceiveTooLongEdit(editor);
                break;
            case EditorMessage.SaveCheck request when editor.MayWrite:
                _edits.ReceiveSaveCheck(editor, request.Message);
                break;
            // Without memory for it, a presence update is dropped.
            case EditorMessage.PresenceUpdate present
                when TryReserve(Presence.CostOf(present.States), Admission.OrAlone):
                BroadcastPresence(_presence.Apply(editor, present.States, _now), except: editor);
                break;
            case EditorMessage.PresenceQuery:
                editor.Send(Messages.OfPresence(_presence.States));
                break;
            case EditorMessage.Rejected rejected:
                _meters.BadUpdates.Add(rejected.Closing == CloseReason.Damaged ? 1 : 0);
                editor.Close(rejected.Closing);
                break;
        }
    }

    /// <summary>
    /// Applies a complete committed transaction. The rows that exist when the room opens arrive here too.
    /// </summary>
    public void Apply(long revision, IReadOnlyList<RowChange> changes)
    {
        if (EndReason is not null)
        {
            return;
        }

        // The rows that exist at the opening arrive in the order of their keys, each with its own revision.
        _revision = Math.Max(_revision, revision);
        var hadRows = _rows.Count > 0;
        var hasRemoved = false;
        var newUpdates = new List<(DocumentUpdate Update, Editor? Author)>();
        // Additions come before removals, so that a fold's content is compared with the rows that it replaces.
        foreach (var change in changes.Where(static change => change.Value is not null))
        {
            // A put may overwrite an existing row.
            hasRemoved |= RemoveRow(change.Id);
            AddRow(revision, change.Id, change.Value!.Value, newUpdates);
        }

        _audience.SendUpdates(newUpdates);
        foreach (var change in changes.Where(static change => change.Value is null))
        {
            hasRemoved |= RemoveRow(change.Id);
        }

        // Without rows the document counts as removed, and no connected editor's state may restore it. EndReason stays
        // null, because a new editor may start the document again. Only the marker row RemovedId forbids that.
        if (hadRows && _rows.Count == 0)
        {
            Close(CloseReason.Removed);
            _outlineBeforeRemovals = null;
        }

        // The room ends if the new rows do not fit into the memory budget.
        if (!TryReserveCurrentMemory())
        {
            EndReason ??= CloseReason.Busy;
            Close(EndReason);
        }

        if (hasRemoved)
        {
            _foldScheduler.OnRowsRemoved();
        }

        _foldScheduler.RequestState(_editors, _now);
    }

    /// <summary>
    /// The next write; null when nothing waits. The caller must <see cref="Finish"/> it before it takes another.
    /// </summary>
    public RoomWrite? NextWrite()
    {
        var write = _queue.Next();
        if (write is { Updates.Count: > 0 })
        {
            // The document may be removed before this write is applied, and the write must not bring it back. So it is
            // conditional on one of the document's rows, the witness. Prefer a row that this room has just written,
            // which is the least likely to have been folded away.
            write.Witness = _awaitingCommit.Keys.FirstOrDefault() ?? _rows.AnyId;
            _awaitingCommit.Add(write.Id, write);
        }

        return write;
    }

    /// <summary>Records the outcome of a write that <see cref="NextWrite"/> returned.</summary>
    /// <param name="rejection">Why it was not committed, or may not have been; null when it was.</param>
    public void Finish(RoomWrite write, CloseReason? rejection)
    {
        if (rejection is not null)
        {
            _ = _awaitingCommit.Remove(write.Id);
        }
        else if (write.BeginsFold)
        {
            _meters.Folds.Add();
            _foldScheduler.OnFoldStored();
        }

        // The leader is gone, or the write's outcome is unknown. All editors reconnect, and send what is missing.
        if (rejection is { Code: CloseReason.Restart })
        {
            Close(rejection);
        }

        _queue.Finish(write, rejection);
    }

    /// <summary>Does the periodic work: repairs, timeouts and heartbeats.</summary>
    public void Tick(TimeSpan now)
    {
        _now = now;
        // If removed rows had content that no remaining row has, an editor's state must restore it.
        if (_outlineBeforeRemovals is not null && !_rows.Union.Covers(_outlineBeforeRemovals))
        {
            _foldScheduler.OnContentLost(now);
        }

        _outlineBeforeRemovals = null;
        _foldScheduler.RequestState(_editors, now);
        foreach (var editor in _editors)
        {
            // An update of this editor did not fit, and it has not sent its complete state in time.
            if (editor.OverflowReason is { } overflow && now - editor.StateRequestedAt > _stateTimeout)
            {
                editor.Close(overflow);
            }
        }

        // Release the memory of what was stored, and of editors that have left.
        _ = TryReserveCurrentMemory();
        if (now - _lastHeartbeat >= _heartbeat)
        {
            _lastHeartbeat = now;
            _presence.Forget(now);
            _audience.Send(Messages.Heartbeat, except: null);
        }
    }

    /// <summary>Closes all editors, and drops what waits to be stored.</summary>
    public void Close(CloseReason closing)
    {
        _editors.ForEach(editor => editor.Close(closing));
        _queue.Clear();
    }

    private bool TryReserveCurrentMemory() => TryReserve(more: 0, Admission.OrAlone);

    // Sets the reservation to the memory in use plus "more" bytes. With Admission.OrAlone, one large item may exceed
    // the budget if it is alone in it.
    private bool TryReserve(long more, Admission admission) =>
        _memory.TryResize(_rows.Memory + _queue.Memory + _presence.Memory + more, admission, _editors);

    // Responds to a sync request with the rows that the editor lacks, and all removals: a request lists only the
    // insertions that its sender has.
    private void RespondToSyncRequest(Editor editor, ClockSet known)
    {
        var removals = _rows.Union.Removals;
#if CHAOS
        removals = StateMachine.Mutant.Is(StateMachine.DocumentMutants.SendNoRemovals) ? new([]) : removals;
#endif
        var response = new SyncResponse(_rows.LackedBy(known), _revision, known, UpdateBuilder.Encode(removals));
        editor.Send(new Outgoing(Message: null, response));
    }

    // Adds a committed row, and collects its new updates for the broadcast. Two ids are markers that the app writes.
    private void AddRow(
        long revision,
        string id,
        ReadOnlyMemory<byte> value,
        List<(DocumentUpdate, Editor?)> newUpdates
    )
    {
        if (id == DocumentRow.RemovedId)
        {
            EndReason = CloseReason.Removed;
            Close(EndReason);
            return;
        }

        // While this row exists, no fold drops the content that editors have deleted.
        if (id == DocumentRow.KeepVersionsId)
        {
            _rows.KeepsVersions = true;
            return;
        }

        // A row that this room wrote need not be parsed again. Null means that the row is malformed.
        var updates = _awaitingCommit.Remove(id, out var localWrite) ? localWrite.Updates : DocumentRow.Read(value);
        if (updates is null)
        {
            _meters.BadUpdates.Add();
            return;
        }

        // Only updates that no row has yet are broadcast. Their author, if it is in this room, gets no echo.
        for (var index = 0; index < updates.Count && _editors.Count > 0; index++)
        {
            if (!_rows.Union.Covers(updates[index].Outline))
            {
                newUpdates.Add((updates[index], localWrite?.Authors[index]));
            }
        }

        var row = StoredRow.Of(id, revision, updates);
        _rows.Add(row);
        if (!row.IsFold)
        {
            _foldScheduler.OnRowAdded(row);
        }
    }

    // Forgets a row, and returns whether it was one with updates.
    private bool RemoveRow(string id)
    {
        _rows.KeepsVersions &= id != DocumentRow.KeepVersionsId;
        if (!_rows.Has(id))
        {
            return false;
        }

        _outlineBeforeRemovals ??= _rows.Union;
        _rows.Remove(id);
        return true;
    }

    private void BroadcastPresence(List<PresenceState> changed, Editor? except)
    {
        if (changed.Count > 0)
        {
            _audience.Send(Messages.OfPresence(changed), except);
        }
    }
}
