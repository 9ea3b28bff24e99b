namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// A message from an editor of a Yjs document, which waits in the <see cref="WriteQueue"/>. It is an update (one edit),
/// a fold (the editor's complete state, which replaces the document's rows), or a save check (a message that is echoed
/// to the editor once its earlier updates are committed).
/// </summary>
/// <param name="Update">The update or the fold; null for a save check, and for an update that was too long.</param>
/// <param name="SaveCheck">The bytes of a save check; null for other messages.</param>
/// <param name="IsFold">Whether the update is the editor's whole state.</param>
internal sealed record PendingMessage(
    Editor From,
    DocumentUpdate? Update,
    byte[]? SaveCheck = null,
    bool IsFold = false
)
{
    /// <summary>
    /// Whether the update comes from the editor's stored copy of the document, and is no new edit: the editor made it
    /// before it connected, or has it from elsewhere.
    /// </summary>
    public bool IsCopy { get; init; }

    /// <summary>Whether it represents an update that is too long for a row, and was discarded.</summary>
    public bool IsTooLong => Update is null && SaveCheck is null;

    /// <summary>
    /// Its bytes plus a fixed overhead. This counts against the size of a row, and the unstored bytes of its editor.
    /// </summary>
    public int Cost => DocumentLimits.CostOfMessage + (Update?.Bytes ?? SaveCheck ?? []).Length;

    /// <summary>The bytes of memory that it takes, with its outline.</summary>
    public long Memory => Cost + ((long)(Update?.Outline.Ranges ?? 0) * DocumentLimits.CostOfRange);
}

/// <summary>
/// One transaction of a room (an open Yjs document). It writes at most one new row of updates. As a step of a fold,
/// which replaces many rows with an editor's complete state, it also removes rows.
/// </summary>
internal sealed class RoomWrite(bool isFold = false)
{
    /// <summary>
    /// The id of the new row. Those of a fold have a prefix, so that other sites do not mistake them for new edits.
    /// </summary>
    public string Id { get; } = isFold ? DocumentRow.FoldMark + DocumentRow.NewId() : DocumentRow.NewId();

    /// <summary>The new row's updates; none when there is no new row.</summary>
    public List<DocumentUpdate> Updates { get; } = [];

    /// <summary>The ids of the rows that it removes.</summary>
    public List<string> Removed { get; } = [];

    /// <summary>
    /// The id of an existing row, which proves that the document was not removed meanwhile; null if it has no rows.
    /// </summary>
    public string? Witness { get; set; }

    /// <summary>Who sent each of the updates.</summary>
    public List<Editor> Authors { get; } = [];

    /// <summary>The messages that are finished when this write ends, in the order of their arrival.</summary>
    public List<PendingMessage> Resolved { get; } = [];

    /// <summary>Whether it is a step of a fold that has nothing new, so that its failure loses nothing.</summary>
    public bool IsOptional { get; set; }

    /// <summary>Whether it is the step of a fold after which the rows have all of the editor's state.</summary>
    public bool CompletesState { get; init; }

    /// <summary>Whether it is a step of a fold that drops deleted content, and with it old versions.</summary>
    public bool DropsContent { get; init; }

    /// <summary>
    /// Whether it fills a document without rows from an editor's stored copy. That may bring a deleted document back,
    /// so the node logs a warning.
    /// </summary>
    public bool BeginsFromCopy =>
        Witness is null && Updates.Count > 0 && Resolved.Exists(static one => one.IsFold || one.IsCopy);

    public bool IsFold => isFold;

    /// <summary>
    /// Whether it is the first step of a fold. Only that step has the editor's message in <see cref="Resolved"/>.
    /// </summary>
    public bool BeginsFold => isFold && Resolved.Count > 0;

    public bool IsEmpty => Updates.Count == 0 && Removed.Count == 0;
}
