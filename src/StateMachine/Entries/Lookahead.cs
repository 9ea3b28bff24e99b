using System.Text;

namespace RaftCluster.StateMachine;

/// <summary>
/// Tells the store which rows are about to be written, so that it can look them up in one batch. This affects only
/// speed.
/// </summary>
internal static class Lookahead
{
    /// <summary>
    /// Announces the rows of an entry's single puts and deletes. The reader is passed as a copy, so the caller's reader
    /// does not advance.
    /// </summary>
    public static void Expect(this IRowChanges rows, EntryReader entry)
    {
        // An entry with only one transaction has nothing to batch.
        while (entry.Header.Count > 1 && entry.NextSingleRowWrite(out var write))
        {
            rows.Expect(write.Table, write.Key);
        }
    }

    /// <summary>Announces the first of the rows that remain to be written, if the end of a lease removes them.</summary>
    public static void ExpectLeased(this IRowChanges rows, ReadOnlySpan<OverlayRow> remaining)
    {
        if (
            remaining
            is [{ Before.Lease: > 0, Metadata.Exists: false, IsHidden: false }, ..]
                and { Length: >= IRowChanges.ExpectedAtOnce }
        )
        {
            rows.ExpectInstead(
                Array.ConvertAll(remaining[..IRowChanges.ExpectedAtOnce].ToArray(), static row => row.Id)
            );
        }
    }

    /// <summary>Announces the rows that a transaction puts when its conditions hold.</summary>
    public static void Expect(this IRowChanges rows, Transaction transaction)
    {
        Span<byte> table = stackalloc byte[FieldLimits.MaximumTableLength];
        foreach (var operation in transaction.Then)
        {
            if (operation is Operation.Put put)
            {
                rows.Expect(table[..Encoding.UTF8.GetBytes(put.Table, table)], put.Key.Span);
            }
        }
    }
}
