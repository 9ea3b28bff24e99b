using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Decides what becomes of the edits that editors send to a <see cref="Room"/>, an open Yjs document: it queues them to
/// be stored, or closes the editor. Not thread-safe.
/// </summary>
/// <remarks>
/// A writer sends four kinds of messages that end up here:
/// <list type="number">
/// <item>Its offline edits, once, as the response to the request that the room sends when it joins.</item>
/// <item>An update for each edit that its user makes.</item>
/// <item>Its complete state, when the room requests that for a fold, which replaces the document's rows.</item>
/// <item>A save check, which the room echoes once all that the editor sent before is stored.</item>
/// </list>
/// An update may not fit into a row, or into the document. The queue then sets the editor's <c>OverflowReason</c>,
/// until the editor's complete state is stored instead. That state includes the update, and can be split into several
/// rows. Any other fold is routine: no queued edit depends on it, so it may be skipped.
/// </remarks>
/// <param name="presence">Knows which Yjs clients belong to which editor.</param>
/// <param name="tryReserve">
/// Reserves more bytes for the room; false if they are not available. <c>Strict</c> keeps to the budget, and
/// <c>OrAlone</c> may exceed it if no other large reservation is in it.
/// </param>
internal sealed class EditIntake(
    StoredRows rows,
    WriteQueue queue,
    FoldScheduler foldScheduler,
    Presence presence,
    Func<long, Admission, bool> tryReserve
)
{
    /// <summary>Handles a writer's update, offline edits or complete state.</summary>
    public void ReceiveEdit(Editor editor, EditorMessage.Edit edit)
    {
        // The first response has the offline edits. A later one is the complete state, if the room has requested it.
        var isCompleteState = edit.IsResponse && editor is { HasSentOfflineEdits: true, IsStateRequested: true };
        var message = new PendingMessage(editor, edit.Update, IsFold: isCompleteState)
        {
            IsCopy = FillsEmptyDocumentFromCopy(editor, edit),
        };
        if (isCompleteState)
        {
            ReceiveCompleteState(message);
            return;
        }

        // Only offline edits can be this long here. An ordinary update of this length goes to ReceiveTooLongEdit.
        if (edit.Update.Bytes.Length > DocumentLimits.Update)
        {
            EnqueueTooLong(editor, edit.IsResponse);
            return;
        }

        // A long update must fit into the budget. A short one may exceed it, so that a large document can still be
        // edited.
        var admission = message.Memory > MemoryBudget.MaxSmallSize ? Admission.Strict : Admission.OrAlone;
        if (!tryReserve(message.Memory, admission))
        {
            editor.Close(CloseReason.Busy);
            return;
        }

        Enqueue(message, edit.IsResponse);
    }

    public void ReceiveTooLongEdit(Editor editor)
    {
        if (editor.MayWrite)
        {
            EnqueueTooLong(editor, isResponse: false);
        }
        else
        {
            CloseForTooLongMessage(editor);
        }
    }

    /// <summary>Handles offline edits, or a complete state, that were too long to be read.</summary>
    public void ReceiveTooLongResponse(Editor editor)
    {
        var isStateForRoutineFold =
            editor is { HasSentOfflineEdits: true, IsStateRequested: true, OverflowReason: null };
        var isOfflineEdits = editor is { MayWrite: true, HasSentOfflineEdits: false };
        if (isStateForRoutineFold)
        {
            // The state is too long, or got no memory. No edit is lost, so the fold waits until the next one is due.
            editor.EndStateRequest();
            foldScheduler.ResetCounts();
        }
        else if (isOfflineEdits)
        {
            EnqueueTooLong(editor, isResponse: true);
        }
        else
        {
            // It was not requested, or it was to replace an update that did not fit. Nothing else can be tried.
            CloseForTooLongMessage(editor);
        }
    }

    /// <summary>Queues a writer's save check behind its edits.</summary>
    public void ReceiveSaveCheck(Editor editor, byte[] saveCheck)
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
        if (editor.HasSentOfflineEdits)
        {
            queue.Add(new PendingMessage(editor, Update: null, saveCheck));
        }
        else
        {
            editor.DeferSaveCheck(saveCheck);
        }
    }

    private static void CloseForTooLongMessage(Editor editor) =>
        editor.Close(editor.OverflowReason ?? CloseReason.LongMessage);

    /// <summary>
    /// Whether an edit fills a document without rows with old content, rather than with something just typed. That may
    /// bring a deleted document back, so the node logs a warning. Content is old if it was made offline, or by Yjs
    /// clients that are not this editor's.
    /// </summary>
    private bool FillsEmptyDocumentFromCopy(Editor editor, EditorMessage.Edit edit)
    {
        var outline = edit.Update.Outline;
        return rows.Count == 0
            && !outline.IsEmpty
            && (edit.IsResponse || !presence.AreAllFromClientsOf(editor, outline.Items));
    }

    private void ReceiveCompleteState(PendingMessage state)
    {
        var editor = state.From;
        foldScheduler.OnStateReceived(editor, state.Update!.Outline);
        if (tryReserve(state.Memory, Admission.OrAlone))
        {
            queue.Add(state);
            return;
        }

        // Without memory, a routine fold is skipped. A state that must replace an update can't be skipped.
        if (editor.OverflowReason is not null)
        {
            editor.Close(CloseReason.Busy);
        }
    }

    /// <summary>
    /// Queues a placeholder for an update that is too long for a row. When the queue reaches it, it requests the
    /// editor's complete state.
    /// </summary>
    private void EnqueueTooLong(Editor editor, bool isResponse) =>
        Enqueue(new PendingMessage(editor, Update: null), isResponse);

    private void Enqueue(PendingMessage message, bool isResponse)
    {
        var editor = message.From;
        queue.Add(message);

        // The editor's offline edits are queued now, so the save checks that waited for them can follow.
        if (isResponse && !editor.HasSentOfflineEdits)
        {
            editor.HasSentOfflineEdits = true;
            editor
                .TakeDeferredSaveChecks()
                .ForEach(saveCheck => queue.Add(new PendingMessage(editor, Update: null, saveCheck)));
        }
    }
}
