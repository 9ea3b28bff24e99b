namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// The response to an editor's sync step 1: all changes of a Yjs document that the editor lacks. It must get them as
/// one update. Otherwise it would show states that never existed, and the editor binding y-prosemirror deletes every
/// node that breaks the schema in such a state.
/// </summary>
/// <param name="Rows">
/// The rows with items (Yjs insertions) that the editor lacks. They are read only when the response is sent.
/// </param>
/// <param name="Revision">The revision at which to read the rows.</param>
/// <param name="Known">The clocks of the items that the editor has, which are left out.</param>
/// <param name="Removals">
/// All of the document's removals, encoded. The editor's request does not say which of them it has.
/// </param>
internal sealed record SyncResponse(List<StoredRow> Rows, long Revision, ClockSet Known, byte[] Removals)
{
    /// <summary>The bytes of memory that this response uses while it waits to be sent.</summary>
    public long Cost =>
        Removals.Length + ((long)Rows.Count * IntPtr.Size) + ((long)Known.Ranges.Length * DocumentLimits.CostOfRange);

    /// <summary>The stored size of its rows. That is an upper bound for the items that are sent from them.</summary>
    public long RowBytes => Rows.Sum(static row => (long)row.Size);

    /// <summary>Builds sync step 2.</summary>
    /// <param name="read">Reads a row's updates; null when history has dropped the row.</param>
    /// <returns>Null when a row is gone.</returns>
    public byte[]? ToMessage(Func<StoredRow, List<DocumentUpdate>?> read)
    {
        var updates = new List<byte[]>(Rows.Count);
        foreach (var row in Rows)
        {
            if (read(row) is not { } stored)
            {
                return null;
            }

            updates.AddRange(stored.Select(static update => update.Bytes));
        }

        return UpdateMerge.Join(updates, Known).Build(Removals, Messages.Step2);
    }
}
