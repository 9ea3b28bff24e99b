namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Decides when a room folds its document, and which editor it asks for that. A fold replaces the document's many
/// update rows with one editor's complete state. It is due after enough updates or bytes, or when rows were lost. The
/// room reports events to the <c>On</c> methods, and calls <c>RequestState</c> after each transaction and each tick.
/// </summary>
/// <param name="early">By how many updates it folds early, from 0 to <see cref="MaxEarly"/>.</param>
internal sealed class FoldScheduler(StoredRows rows, int early)
{
    /// <summary>The number of updates after which a small document is folded.</summary>
    public const int MinUpdates = 500;

    /// <summary>
    /// The maximum jitter. Documents that grow in step must not fold together, because their removals would delay all
    /// writes.
    /// </summary>
    public const int MaxEarly = 200;

    /// <summary>
    /// A larger document is folded less often: the next fold waits for one update per this many bytes of the last
    /// fold's rows.
    /// </summary>
    private const int RowBytesForUpdate = 400;

    /// <summary>
    /// A fold is also due after this many bytes, a quarter of a document's limit. A few long updates would otherwise
    /// fill the document before their count made a fold due.
    /// </summary>
    private const long MaxBytes = DocumentLimits.Rows / 4;

    /// <summary>How long an editor has to send its state, before the next editor is asked.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The delay before a repair: a fold that restores lost rows. A large document is deleted in steps, and must not be
    /// restored between two of them.
    /// </summary>
    private static readonly TimeSpan _beforeRepair = TimeSpan.FromSeconds(5);

    // The updates and bytes that were added since the last fold.
    private int _updatesSinceFold;
    private long _bytesSinceFold;
    private bool _needsRepair;

    // No routine request is sent before this time. Like all times here, it counts from the opening of the room.
    private TimeSpan _noRequestBefore;
    private int _nextEditor;

    private bool IsDue => _needsRepair || _bytesSinceFold > MaxBytes || _updatesSinceFold + early >= UpdatesPerFold;

    private long UpdatesPerFold => Math.Max(MinUpdates, rows.FoldedBytes / RowBytesForUpdate);

    public void OnRowAdded(StoredRow row)
    {
        _updatesSinceFold += row.Updates;
        _bytesSinceFold += row.Size;
    }

    /// <summary>Records that rows were removed, by a fold at any site or by the app.</summary>
    public void OnRowsRemoved()
    {
        // The counts can't exceed what is still stored beside the last fold.
        _updatesSinceFold = Math.Min(_updatesSinceFold, rows.Updates);
        _bytesSinceFold = Math.Min(_bytesSinceFold, rows.Size - rows.FoldedBytes);
    }

    /// <summary>Records that rows were removed whose content no other row has. An editor's state restores it.</summary>
    public void OnContentLost(TimeSpan now)
    {
        _needsRepair = true;
        _noRequestBefore = now + _beforeRepair;
    }

    /// <summary>Resets the counts, after an editor has responded with all that it could be expected to have.</summary>
    public void ResetCounts()
    {
        _updatesSinceFold = 0;
        _bytesSinceFold = 0;
        _needsRepair = false;
    }

    /// <summary>
    /// Records an editor's complete state. If the state covers too few rows, the editor is marked as unfit, and is not
    /// chosen for routine folds.
    /// </summary>
    public void OnStateReceived(Editor editor, UpdateOutline state)
    {
        // The state should make half of the rows redundant. Rows that were added after the request don't count, and
        // neither do those that another site has folded meanwhile.
        var rowsAtRequest = editor.RowsToFold;
        var expected = Math.Min(rowsAtRequest, rows.Count) / 2;
        editor.IsUnfitToFold = rows.CoveredBy(state).Count < expected;
        editor.EndStateRequest();
        if (!editor.IsUnfitToFold)
        {
            ResetCounts();
        }
    }

    /// <summary>Records that the fold is stored, so the next one need not wait.</summary>
    public void OnFoldStored() => StopWaitingForState();

    /// <summary>Requests the state of the next suitable editor, if a fold is due. That is a routine request.</summary>
    public void RequestState(List<Editor> editors, TimeSpan now)
    {
        if (!IsDue || now < _noRequestBefore)
        {
            return;
        }

        for (var tries = 0; tries < editors.Count; tries++)
        {
            _nextEditor = (_nextEditor + 1) % editors.Count;
            var editor = editors[_nextEditor];
            if (MayBeAsked(editor))
            {
                RequestState(editor, now);
                return;
            }
        }
    }

    /// <summary>
    /// Requests one editor's state now, unless that request is pending. The write queue calls this directly when an
    /// update did not fit: only its author has that update, so the schedule and the editor's fitness don't count.
    /// </summary>
    public void RequestState(Editor editor, TimeSpan now)
    {
        if (!editor.IsStateRequested)
        {
            // At least 1, because 0 means that no request is pending.
            editor.RowsToFold = Math.Max(1, rows.Count);
            editor.StateRequestedAt = now;
            _noRequestBefore = now + _timeout;
            editor.Send(Messages.FullStateRequest);
        }
    }

    public void OnEditorLeft(Editor editor)
    {
        if (editor.IsStateRequested)
        {
            StopWaitingForState();
        }
    }

    // Only a writer that has finished its first sync is asked.
    private static bool MayBeAsked(Editor editor) =>
        editor is { HasSentOfflineEdits: true, IsStateRequested: false, IsUnfitToFold: false, IsClosed: false };

    /// <summary>Lets the next request be sent at once. A repair keeps its delay.</summary>
    private void StopWaitingForState()
    {
        if (!_needsRepair)
        {
            _noRequestBefore = TimeSpan.Zero;
        }
    }
}
