using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// The logic of one open Yjs document. It handles its editors' messages, and queues their updates to be stored as rows.
/// It broadcasts an update only after its row is committed. From time to time it folds the document: it replaces the
/// rows with one editor's complete state. It does not run Yjs, and compares updates by their outlines, the ranges of
/// clocks that they insert and remove. It has no tasks, sockets or store; <see cref="OpenRoom"/> supplies those. Not
/// thread-safe.
/// </summary>
/// <remarks>
/// In y-websocket's protocol, a sync request lists what its sender has, and the response has all that the sender lacks.
/// The room sends one when a writer joins, to get its offline edits, and an empty one to get its complete state for a
/// fold. A save check is a message that the room echoes once all that its editor sent before is stored.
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

    // Broadcasts messages to the editors.
    private readonly Audience _audience;
    private readonly WriteQueue _queue;
    private readonly FoldScheduler _foldScheduler;

    /// <summary>This room's writes whose committed rows it has not received yet.</summary>
    private readonly Dictionary<string, RoomWrite> _awaitingCommit = new(StringComparer.Ordinal);

    /// <summary>What the rows held before the first removal since the last tick; null without one.</summary>
    private UpdateOutline? _beforeRemovals;

    private long _revision;
    private TimeSpan _now;
    private TimeSpan _lastHeartbeat;

    /// <param name="meters">The counters.</param>
    /// <param name="foldsEarly">By how many updates it folds early, so that rooms do not all fold together.</param>
    /// <param name="memory">Its budget; null for none.</param>
    public Room(DocumentMeters meters, int foldsEarly = 0, RoomMemory? memory = null)
    {
        _meters = meters;
        _memory = memory ?? RoomMemory.Unlimited();
        _audience = new Audience(_editors, _memory);
        _foldScheduler = new FoldScheduler(_rows, foldsEarly);
        _queue = new WriteQueue(_rows, editor => _foldScheduler.RequestState(editor, _now));
    }

    /// <summary>Why the room can't continue; null while it can.</summary>
    public CloseReason? EndReason { get; private set; }

    public IReadOnlyList<Editor> Editors => _editors;

    public bool HasWrites => !_queue.IsEmpty;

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

        // An editor's first message is its sync request. Updates may be broadcast to it only from then on.
        editor.IsListening = true;
        switch (message)
        {
            case EditorMessage.SyncRequest request:
                Sync(editor, request.Known);
                break;
            case EditorMessage.Edit edit when editor.MayWrite:
                ReceiveEdit(editor, edit);
                break;
            case EditorMessage.Edit { Update.Outline.IsEmpty: false }:
                // The editor may only read. An empty update is no attempt to write, and is ignored.
                editor.Send(Messages.PermissionDenied);
                break;
            // The "Long" messages were too long to be read, so only their kind is known.
            case EditorMessage.LongResponse:
                ReceiveTooLongResponse(editor);
                break;
            case EditorMessage.LongEdit when editor.MayWrite:
                EnqueueTooLong(editor, isResponse: false);
                break;
            case EditorMessage.LongEdit:
                CloseForTooLongMessage(editor);
                break;
            case EditorMessage.SaveCheck request when editor.MayWrite:
                ReceiveSaveCheck(editor, request.Message);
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

        _revision = Math.Max(_revision, revision);
        var hadRows = _rows.Count > 0;
        var hasRemoved = false;
        var changed = new List<(DocumentUpdate Update, Editor? Author)>();
        // Additions come before removals, so that a fold's content is compared with the rows that it replaces.
        foreach (var change in changes.Where(static change => change.Value is not null))
        {
            // A put may overwrite an existing row.
            hasRemoved |= Remove(change.Id);
            Add(revision, change.Id, change.Value!.Value, changed);
        }

        _audience.SendUpdates(changed);
        foreach (var change in changes.Where(static change => change.Value is null))
        {
            hasRemoved |= Remove(change.Id);
        }

        // Without rows the document counts as removed, and no editor's state may restore it.
        if (hadRows && _rows.Count == 0)
        {
            Close(CloseReason.Removed);
            _beforeRemovals = null;
        }

        // The room ends if the new rows do not fit into the memory budget.
        if (!TryReserve(0, Admission.OrAlone))
        {
            EndReason ??= CloseReason.Busy;
            Close(EndReason);
        }

        if (hasRemoved)
        {
            _foldScheduler.OnRowsRemoved();
        }

        // If a fold is due, this requests one editor's complete state.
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
            // The witness is a row that must still exist, so that the write does not bring back a removed document. One
            // of the room's latest rows most likely does.
            write.Witness = _awaitingCommit.Keys.FirstOrDefault() ?? _rows.AnyId;
            _awaitingCommit.Add(write.Id, write);
        }

        return write;
    }

    /// <summary>Records the outcome of a write that <see cref="NextWrite"/> returned.</summary>
    /// <param name="write">The write.</param>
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
    /// <param name="now">The time since the room was opened.</param>
    public void Tick(TimeSpan now)
    {
        _now = now;
        // If removed rows had content that no remaining row has, an editor's state must restore it.
        if (_beforeRemovals is not null && !_rows.Union.Covers(_beforeRemovals))
        {
            _foldScheduler.OnContentLost(now);
        }

        _beforeRemovals = null;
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
        _ = TryReserve(0, Admission.OrAlone);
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

    private static void CloseForTooLongMessage(Editor editor) =>
        editor.Close(editor.OverflowReason ?? CloseReason.LongMessage);

    // Sets the reservation to the memory in use plus "more" bytes. With Admission.OrAlone, one large item may exceed
    // the budget if it is alone in it.
    private bool TryReserve(long more, Admission admission) =>
        _memory.TryResize(_rows.Memory + _queue.Memory + _presence.Memory + more, admission, _editors);

    // Responds to a sync request with the rows that the editor lacks, and all removals: a request lists only the
    // insertions that its sender has.
    private void Sync(Editor editor, ClockSet known)
    {
        var removals = _rows.Union.Removals;
#if CHAOS
        removals = StateMachine.Mutant.Is(StateMachine.DocumentMutants.SendNoRemovals) ? new([]) : removals;
#endif
        var response = new SyncResponse(_rows.LackedBy(known), _revision, known, UpdateBuilder.Encode(removals));
        editor.Send(new Outgoing(Message: null, response));
    }

    /// <summary>Handles a response to one of the room's sync requests that was too long to be read.</summary>
    private void ReceiveTooLongResponse(Editor editor)
    {
        // RowsToFold is above 0 while the room waits for this editor's complete state.
        if (editor is { HasResponded: true, RowsToFold: > 0, OverflowReason: null })
        {
            // It is the state for a routine fold. The document is too large to be folded, which is no fault of the
            // editor, and none of its edits is lost.
            editor.RowsToFold = 0;
            _foldScheduler.ResetCounts();
        }
        else if (editor is { MayWrite: true, HasResponded: false })
        {
            // It is the editor's first response, with its offline edits.
            EnqueueTooLong(editor, isResponse: true);
        }
        else
        {
            // It was not requested, or it was to replace an update that did not fit. Nothing else can be tried.
            CloseForTooLongMessage(editor);
        }
    }

    /// <summary>
    /// Queues a placeholder for an update that is too long for a row. The queue then requests the editor's complete
    /// state, which includes the update and can be split into rows.
    /// </summary>
    private void EnqueueTooLong(Editor editor, bool isResponse) =>
        Enqueue(new PendingMessage(editor, Update: null), isResponse);

    private void ReceiveEdit(Editor editor, EditorMessage.Edit edit)
    {
        // The first response has the offline edits. A later one is the complete state, if the room has requested it.
        var isFold = edit.IsResponse && editor is { HasResponded: true, RowsToFold: > 0 };
        var outline = edit.Update.Outline;
        var waiting = new PendingMessage(editor, edit.Update, IsFold: isFold)
        {
            // The host logs a warning if an editor's old copy fills an empty document, which may have been deleted. An
            // update is from such a copy if it was made offline, or by Yjs clients that are not this editor's.
            IsCopy =
                _rows.Count == 0 && !outline.IsEmpty && (edit.IsResponse || !_presence.AreOf(editor, outline.Items)),
        };
        if (isFold)
        {
            ReceiveFold(waiting);
            return;
        }

        if (edit.Update.Bytes.Length > DocumentLimits.Update)
        {
            EnqueueTooLong(editor, edit.IsResponse);
            return;
        }

        // A long update is accepted only within the memory share of the document's owner. A short one may exceed it, so
        // that a large document can still be edited.
        var admission = waiting.Memory > MemoryBudget.MaxSmallSize ? Admission.Strict : Admission.OrAlone;
        if (!TryReserve(waiting.Memory, admission))
        {
            editor.Close(CloseReason.Busy);
            return;
        }

        Enqueue(waiting, edit.IsResponse);
    }

    private void Enqueue(PendingMessage waiting, bool isResponse)
    {
        var editor = waiting.From;
        _queue.Add(waiting);
        // The editor's offline edits are queued now, so the save checks that waited for them can follow.
        if (isResponse && !editor.HasResponded)
        {
            editor.HasResponded = true;
            editor
                .TakeDeferredSaveChecks()
                .ForEach(saveCheck => _queue.Add(new PendingMessage(editor, Update: null, saveCheck)));
        }
    }

    private void ReceiveFold(PendingMessage fold)
    {
        var editor = fold.From;
        _foldScheduler.OnStateReceived(editor, fold.Update!.Outline);
        if (TryReserve(fold.Memory, Admission.OrAlone))
        {
            _queue.Add(fold);
        }
        // A routine fold may be skipped, but not a state that must replace an update that did not fit.
        else if (editor.OverflowReason is not null)
        {
            editor.Close(CloseReason.Busy);
        }
    }

    private void ReceiveSaveCheck(Editor editor, byte[] saveCheck)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.DocumentMutants.SayItIsSavedEarly))
        {
            editor.Send(saveCheck);
            return;
        }
#endif
        // The check is echoed once everything before it is stored. That includes the offline edits, so it waits for the
        // editor's first response.
        if (editor.HasResponded)
        {
            _queue.Add(new PendingMessage(editor, Update: null, saveCheck));
        }
        else
        {
            editor.DeferSaveCheck(saveCheck);
        }
    }

    // Adds a committed row, and collects its new updates for the broadcast. Two ids are markers and have no updates.
    private void Add(long revision, string id, ReadOnlyMemory<byte> value, List<(DocumentUpdate, Editor?)> changed)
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

        for (var at = 0; at < updates.Count && _editors.Count > 0; at++)
        {
            if (!_rows.Union.Covers(updates[at].Outline))
            {
                changed.Add((updates[at], localWrite?.Authors[at]));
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
    private bool Remove(string id)
    {
        _rows.KeepsVersions &= id != DocumentRow.KeepVersionsId;
        if (!_rows.Has(id))
        {
            return false;
        }

        _beforeRemovals ??= _rows.Union;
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
