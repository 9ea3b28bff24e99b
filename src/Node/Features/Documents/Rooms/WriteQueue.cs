namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Turns the messages that the editors of an open Yjs document have sent into writes. The room runs one write at a
/// time: it calls <see cref="Next"/>, proposes the write, and reports the outcome to <see cref="Finish"/>.
/// </summary>
/// <remarks>
/// There are four kinds of messages. Updates that arrive during one write share the next row. A fold, an editor's
/// complete state that replaces many rows, takes several writes, its steps. A save check stores nothing, and is echoed
/// to its editor once everything before it is stored. A placeholder (<c>IsTooLong</c>) stands for an update that was
/// too long for a row.
/// <para>
/// An editor overflows when one of its updates does not fit. Its further updates are then dropped, until its complete
/// state has been stored instead. A rejected editor, in contrast, is closed, and so gets no echo of a save check.
/// </para>
/// </remarks>
internal sealed class WriteQueue(StoredRows rows, Action<Editor> requestState)
{
    /// <summary>Several messages share a row up to about this size.</summary>
    private const int SharedRowBytes = 256 << 10;

    private readonly Queue<PendingMessage> _waiting = new();

    private readonly Queue<RoomWrite> _foldSteps = new();

    /// <summary>The editors of which an update was rejected. Their later updates would leave a gap.</summary>
    private readonly HashSet<Editor> _rejectedEditors = [];

    private long _waitingMemory;

    public bool IsEmpty => _waiting.Count == 0 && _foldSteps.Count == 0;

    public bool IsFoldNext => _foldSteps.Count == 0 && _waiting.TryPeek(out var next) && next.IsFold;

    /// <summary>The bytes of memory for all that is not stored yet.</summary>
    public long Memory =>
        _foldSteps.Count == 0
            ? _waitingMemory
            : _waitingMemory
                + _foldSteps.SelectMany(static step => step.Updates).Sum(static part => (long)part.Bytes.Length);

    public void Add(PendingMessage pending)
    {
        Account(pending, sign: 1);
        _waiting.Enqueue(pending);
    }

    /// <summary>The next write, which may have nothing to store. Null when nothing waits.</summary>
    public RoomWrite? Next()
    {
        if (IsEmpty)
        {
            // The rejected editors are closed, so no more of their messages can arrive.
            _rejectedEditors.Clear();
            return null;
        }

        if (_foldSteps.TryDequeue(out var step))
        {
            return step;
        }

        return _waiting.Peek().IsFold ? BeginFold(_waiting.Dequeue()) : TakeUpdatesForOneRow();
    }

    /// <summary>Ends a write, and confirms the save checks that waited for it.</summary>
    /// <param name="rejection">Why it was not committed; null when it was.</param>
    public void Finish(RoomWrite write, CloseReason? rejection)
    {
        if (rejection is not null)
        {
            Fail(write, rejection);
        }
        // The editor's complete state is stored now, and with it the update that did not fit.
        else if (write.CompletesState && write.Authors[0] is { OverflowReason: not null } author)
        {
            author.OverflowReason = null;
            author.TakeDeferredSaveChecks().ForEach(author.Send);
        }

        foreach (var pending in write.Resolved)
        {
            Account(pending, sign: -1);
            if (pending.SaveCheck is { } saveCheck)
            {
                EchoOrDefer(pending.From, saveCheck);
            }
        }
    }

    /// <summary>Discards all pending messages. Their editors are closed, and send them again.</summary>
    public void Clear()
    {
        _foldSteps.Clear();
        while (_waiting.TryDequeue(out var pending))
        {
            Account(pending, sign: -1);
        }
    }

    private static void EchoOrDefer(Editor editor, byte[] saveCheck)
    {
        if (editor.OverflowReason is null)
        {
            editor.Send(saveCheck);
        }
        else
        {
            // An earlier update was dropped, so the check must wait for the editor's complete state.
            editor.DeferSaveCheck(saveCheck);
        }
    }

    /// <summary>Adds a message to the counts of unstored bytes with the sign 1, and removes it with -1.</summary>
    private void Account(PendingMessage pending, int sign)
    {
        pending.From.CountUnstored(sign * pending.Cost);
        _waitingMemory += sign * pending.Memory;
    }

    /// <summary>Takes the waiting messages until the row is full, or a fold is next.</summary>
    private RoomWrite TakeUpdatesForOneRow()
    {
        var write = new RoomWrite();
        var size = 0;
        while (_waiting.TryPeek(out var next))
        {
            // The first message is always taken, however long it is.
            var isFirst = write.Resolved.Count == 0;
            if (!isFirst && (next.IsFold || size + next.Cost > SharedRowBytes))
            {
                break;
            }

            // The write resolves (finishes) every message that it takes, whether or not it stores it.
            size += next.Cost;
            write.Resolved.Add(_waiting.Dequeue());
            if (next.IsTooLong)
            {
                Overflow(next.From, CloseReason.LongUpdate);
            }
            else if (next.Update is { } update && AcceptsUpdatesOf(next.From))
            {
                AddUpdate(write, next.From, update);
            }
        }

        return write;
    }

    private bool AcceptsUpdatesOf(Editor editor) => editor.OverflowReason is null && !_rejectedEditors.Contains(editor);

    private void AddUpdate(RoomWrite write, Editor author, DocumentUpdate update)
    {
        // Union is the outline of all rows: the ranges of Yjs clocks that they insert (Items) and remove.
        if (rows.Union.Covers(update.Outline))
        {
            return;
        }

        // An update that inserts nothing new only removes content. It has a higher limit, so that a full document can
        // still be shortened.
        var maxSize = rows.Union.Items.Covers(update.Outline.Items)
            ? DocumentLimits.RowsWithRemovals
            : DocumentLimits.Rows;
        if (rows.Size > maxSize)
        {
            Overflow(author, CloseReason.Full);
            return;
        }

        if (rows.Ranges + update.Outline.Ranges > DocumentLimits.Ranges)
        {
            Overflow(author, CloseReason.Fragmented);
            return;
        }

        write.Updates.Add(update);
        write.Authors.Add(author);
    }

    private RoomWrite BeginFold(PendingMessage fold)
    {
        var steps = _rejectedEditors.Contains(fold.From) ? [] : FoldPlan.Of(rows, fold.From, fold.Update!);
        // If the complete state can't be stored either, there is no way to store the update that did not fit.
        if (steps.Count == 0 && fold.From.OverflowReason is { } overflow)
        {
            Reject(fold.From, overflow);
        }

        steps.ForEach(_foldSteps.Enqueue);
        // The first step resolves the message; without steps, an empty write does. Memory counts the other steps.
        var first = _foldSteps.TryDequeue(out var step) ? step : new RoomWrite();
        first.Resolved.Add(fold);
        return first;
    }

    private void Fail(RoomWrite write, CloseReason rejection)
    {
        _foldSteps.Clear();

        // An optional step of a fold has nothing new, so its failure loses nothing.
        if (write.IsOptional)
        {
            return;
        }

        foreach (var author in write.Authors)
        {
            // A quota is used up. The editor's complete state may take less space than the rows that it replaces.
            if (rejection.IsForSpace && !write.IsFold)
            {
                Overflow(author, rejection);
            }
            else
            {
                Reject(author, rejection);
            }
        }
    }

    /// <summary>
    /// Handles an update that did not fit, by requesting its editor's complete state. That includes the update, can be
    /// split, and may be smaller.
    /// </summary>
    private void Overflow(Editor editor, CloseReason cause)
    {
        editor.OverflowReason ??= cause;
        requestState(editor);
    }

    private void Reject(Editor editor, CloseReason closing)
    {
        _ = _rejectedEditors.Add(editor);
        editor.Close(closing);
    }
}
