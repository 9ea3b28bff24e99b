namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Decides when a room folds its document, and which editor it asks for that. A fold replaces the document's many
/// update rows with one editor's complete state. It is due after enough updates or bytes, or when rows were lost.
/// </summary>
/// <param name="rows">The document's rows.</param>
/// <param name="early">By how many updates it folds early, from 0 to <see cref="MostEarly"/>.</param>
internal sealed class Folding(StoredRows rows, int early)
{
    public const int LeastUpdates = 500;

    /// <summary>
    /// The maximum jitter. Documents that grow in step must not fold together, because their removals would delay all
    /// writes.
    /// </summary>
    public const int MostEarly = 200;

    /// <summary>
    /// The next fold waits for one update per 300 bytes of the last fold, which are 400 bytes in a row.
    /// </summary>
    private const int RowBytesForUpdate = 400;

    /// <summary>
    /// A fold is also due after this many bytes. A few long updates would otherwise fill a document that could be
    /// folded.
    /// </summary>
    private const long MostBytes = DocumentLimits.Rows / 4;

    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The delay before a repair. A large document is removed in steps, and must not be restored between two of them.
    /// </summary>
    private static readonly TimeSpan _beforeRepair = TimeSpan.FromSeconds(5);

    private int _updates;
    private long _bytes;
    private bool _needsRepair;
    private TimeSpan _notBefore;
    private int _turn;

    private bool IsDue => _needsRepair
        || _bytes > MostBytes
        || _updates + early >= Math.Max(LeastUpdates, rows.Folded / RowBytesForUpdate);

    public void NoteAdded(StoredRow row) 
{
_updates = _updates + row.Updates;
_bytes = _bytes + row.Size;
}

    /// <summary>Records that rows were removed, by a fold of this site or of another one.</summary>
    public void NoteRemoved() 
{
_updates = Math.Min(_updates, rows.Updates);
_bytes = Math.Min(_bytes, rows.Size - rows.Folded);
}

    /// <summary>Records that rows were removed whose content no other row has. An editor's state restores it.</summary>
    public void NoteLoss(TimeSpan now) 
{
_needsRepair = true;
_notBefore = now + _beforeRepair;
}

    /// <summary>Resets the counts, after an editor has responded with all that it could be expected to have.</summary>
    public void NoteAnswer() 
{
_updates = 0;
_bytes = 0;
_needsRepair = false;
}

    /// <summary>
    /// Records an editor's complete state, and marks the editor as unfit if the state covers too few rows.
    /// </summary>
    public void NoteState(Editor editor, UpdateOutline state)
    {
        // Another site may have folded meanwhile.
        var expected = Math.Min(editor.RowsToFold, rows.Count) / 2;
        editor.IsUnfitToFold = rows.CoveredBy(state).Count < expected;
        editor.RowsToFold = 0;
        if (!editor.IsUnfitToFold)
        {
            NoteAnswer();
        }
    }

    /// <summary>Records that the fold is stored, so the next one need not wait.</summary>
    public void NoteStored() => _notBefore = _needsRepair ? _notBefore : default;

    /// <summary>Requests the state of the next suitable editor, if a fold is due.</summary>
    public void Ask(List<Editor> editors, TimeSpan now)
    {
        if (!IsDue || now < _notBefore)
        {
            return;
        }

        for (var tries = 0; tries < editors.Count; tries++)
        {
            _turn = (_turn + 1) % editors.Count;
            if (editors[_turn] is { HasAnswered: true, RowsToFold: 0, IsUnfitToFold: false, IsClosed: false } editor)
            {
                Ask(editor, now);
                return;
            }
        }
    }

    /// <summary>Requests one editor's state now, unless a request is already pending.</summary>
    public void Ask(Editor editor, TimeSpan now)
    {
        if (editor.RowsToFold == 0)
        {
            editor.RowsToFold = Math.Max(1, rows.Count);
            editor.AskedAt = now;
            _notBefore = now + _patience;
            editor.Send(Messages.AskForAll);
        }
    }

    /// <summary>Stops waiting for the state of an editor that has left.</summary>
    public void NoteLeft(Editor editor)
    {
        if (editor.RowsToFold > 0)
        {
            NoteStored();
        }
    }
}
