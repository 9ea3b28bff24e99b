namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// All that an editor lacks, which it must get as one update. Otherwise it would show states that never existed, and
/// y-prosemirror deletes every node that breaks the schema in such a state.
/// </summary>
/// <param name="Rows">The rows with items that it lacks. They are read only when the response is sent.</param>
/// <param name="Revision">A revision at which the rows were there.</param>
/// <param name="Known">The clocks that it has.</param>
/// <param name="Removals">All removals, encoded: a state vector says nothing of them.</param>
internal sealed record SyncResponse(List<StoredRow> Rows, long Revision, ClockSet Known, byte[] Removals)
{
    /// <summary>The bytes that it takes while it waits.</summary>
    public long Cost =>
        Removals.Length + ((long)Rows.Count * IntPtr.Size) + ((long)Known.Ranges.Length * DocumentLimits.CostOfRange);

    /// <summary>The bytes of its rows, which are more than those of their items.</summary>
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
