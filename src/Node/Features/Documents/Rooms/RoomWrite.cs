namespace RaftCluster.Node.Features.Documents;

/// <summary>An editor's message that waits for a write: an update, a fold, or a save check (message 102).</summary>
/// <param name="From">The editor.</param>
/// <param name="Update">The update or the fold; null for a save check, and for an update that was too long.</param>
/// <param name="SaveCheck">The save check.</param>
/// <param name="IsFold">Whether the update is the editor's whole state.</param>
internal sealed record PendingMessage(
    Editor From,
    DocumentUpdate? Update,
    byte[]? SaveCheck = null,
    bool IsFold = false
)
{
    /// <summary>Whether the editor made the update before it connected, or has it from elsewhere.</summary>
    public bool IsCopy { get; init; }

    /// <summary>Whether it represents an update that is too long for a row, and was discarded.</summary>
    public bool IsTooLong => Update is null && SaveCheck is null;

    public int Cost => DocumentLimits.CostOfMessage + (Update?.Bytes ?? SaveCheck ?? []).Length;

    /// <summary>The bytes of memory that it takes, with its outline.</summary>
    public long Memory => Cost + ((long)(Update?.Outline.Ranges ?? 0) * DocumentLimits.CostOfRange);
}

/// <summary>
/// One transaction of a room (an open Yjs document). It writes at most one new row of updates. As a step of a fold,
/// which replaces many rows with an editor's complete state, it also removes rows.
/// </summary>
/// <param name="isFold">Whether it is a step of a fold.</param>
internal sealed class RoomWrite(bool isFold = false)
{
    public string Id { get; } = isFold ? DocumentRow.FoldMark + DocumentRow.NewId() : DocumentRow.NewId();

    /// <summary>The new row's updates; none when there is no new row.</summary>
    public List<DocumentUpdate> Updates { get; } = [];

    public List<string> Removed { get; } = [];

    /// <summary>
    /// The id of an existing row, which proves that the document was not removed meanwhile; null if it has no rows.
    /// </summary>
    public string? Witness { get; set; }

    /// <summary>Who sent each of the updates.</summary>
    public List<Editor> Authors { get; } = [];

    /// <summary>The messages that this write resolves, in the order of their arrival.</summary>
    public List<PendingMessage> Resolved { get; } = [];

    /// <summary>Whether it is a step of a fold that has nothing new, so that its failure loses nothing.</summary>
    public bool IsOptional { get; set; }

    /// <summary>Whether it is the step of a fold after which the rows have all of the editor's state.</summary>
    public bool CompletesState { get; init; }

    /// <summary>Whether it is a step of a fold that drops deleted content, and with it old versions.</summary>
    public bool DropsContent { get; init; }

    /// <summary>
    /// Whether it fills a document without rows from an editor's copy, which may be that of a deleted document.
    /// </summary>
    public bool BeginsFromCopy =>
        Witness is null && Updates.Count > 0 && Resolved.Exists(static one => one.IsFold || one.IsCopy);

    public bool IsFold => isFold;

    public bool BeginsFold => isFold && Resolved.Count > 0;

    public bool IsEmpty => Updates.Count == 0 && Removed.Count == 0;
}
