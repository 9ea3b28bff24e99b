namespace RaftCluster.Node.Documents;

/// <summary>Decides when a room asks an editor for its whole state, and which editor.</summary>
/// <param name="rows">The document's rows.</param>
/// <param name="early">By how many updates it asks early, from 0 to <see cref="MostEarly"/>.</param>
internal sealed class Folding(StoredRows rows, int early)
{
    public const int LeastUpdates = 500;

    /// <summary>Documents that grow in step must not fold together: their removals would hold up all writes.</summary>
    public const int MostEarly = 200;

    /// <summary>A large fold waits for one update for each 300 of its bytes, which are 400 in a row.</summary>
    private const int RowBytesForUpdate = 400;

    /// <summary>Few long updates would otherwise fill a document that could be folded.</summary>
    private const long MostBytes = DocumentLimits.Rows / 4;

    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(30);

    /// <summary>A large document is removed in steps, and must not be brought back between two of them.</summary>
    private static readonly TimeSpan _beforeRepair = TimeSpan.FromSeconds(5);

    private int _updates;
    private long _bytes;
    private bool _needsRepair;
    private TimeSpan _notBefore;
    private int _turn;

    private bool IsDue => _needsRepair
        || _bytes > MostBytes
        || _updates + early >= Math.Max(LeastUpdates, rows.Folded / RowBytesForUpdate);

    public void NoteAdded(StoredRow row) => (_updates, _bytes) = (_updates + row.Updates, _bytes + row.Size);

    /// <summary>Rows are gone, by a fold of this site or of another one.</summary>
    public void NoteRemoved() =>
        (_updates, _bytes) = (Math.Min(_updates, rows.Updates), Math.Min(_bytes, rows.Size - rows.Folded));

    /// <summary>Rows are gone whose content no other row has. An editor's state brings that back.</summary>
    public void NoteLoss(TimeSpan now) => (_needsRepair, _notBefore) = (true, now + _beforeRepair);

    /// <summary>An editor has answered with all that it could be expected to have.</summary>
    public void NoteAnswer() => (_updates, _bytes, _needsRepair) = (0, 0, false);

    /// <summary>An editor has answered with its state.</summary>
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

    /// <summary>The answer's rows are removed, so the next fold need not wait.</summary>
    public void NoteStored() => _notBefore = _needsRepair ? _notBefore : default;

    /// <summary>Asks the next editor that can answer, if a fold is due.</summary>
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

    /// <summary>Asks one editor now, unless its answer is due already.</summary>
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

    /// <summary>Nobody waits for the answer of an editor that has left.</summary>
    public void NoteLeft(Editor editor)
    {
        if (editor.RowsToFold > 0)
        {
            NoteStored();
        }
    }
}
