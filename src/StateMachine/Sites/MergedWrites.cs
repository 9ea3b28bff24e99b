using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Applies a local write to a shared row whose concurrent writes are merged column by column. A client's put or delete,
/// a keep-alive and an expiry all use it, and store the result in the row's record. Such a row has two forms: the newer
/// one keeps a branch (a set of columns) for each concurrent write, and the older one a single set. The newer form is
/// used only if all sites of the table can read it.
/// </summary>
/// <remarks>
/// The argument <c>head</c> is metadata that a merged row can store with each write. Only tables without a leader use
/// it, so this class always passes <c>default</c>.
/// </remarks>
internal static class MergedWrites
{
    /// <summary>Returns a row's record after a local put or delete.</summary>
    /// <param name="rows">The transaction's rows, in which the other sites' page formats are looked up.</param>
    /// <param name="value">The new value; null to delete the row.</param>
    /// <param name="named">As for <see cref="MergedEdit.Put"/>.</param>
    public static RowVersions Write(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        RowVersions before,
        in Stamp stamp,
        ReadOnlyMemory<byte>? value,
        ILookup<string, string?>? named = null
    )
    {
        // A key without a record may have had a tombstone. The write replaces it, also where it is not forgotten yet.
        var row =
            before.Newest is null && table.MayHaveForgottenMergedRows(rows, shared)
                ? new MergedRow(
                    table.SeenByNewRow(rows, shared),
                    writes: [],
                    last: default,
                    head: default,
                    MergedRow.None.Columns
                )
                : SharedRows.ToMergedRow(before, table.Columns!);
        var needsOlderForm = !shared.Rules.WritesBranches && !row.IsBranched;
        if (needsOlderForm)
        {
            return RowVersions.Of(row.Write(stamp, value, head: default, table.Columns));
        }

        // A row that has branches keeps them. Otherwise every other site of the table must be able to read them.
        var mayBranch = row.IsBranched || table.DoOthersAccept(rows, shared, static site => site.ReadsBranches);
        if (value is not { } json)
        {
            // With seen: null, the delete removes all current writes of the row.
            return RowVersions.Of(row.Remove(stamp, seen: null, head: default, mayBranch));
        }

        var edit = new MergedEdit(row, stamp, table.Forms)
        {
            RestartsParts = shared.Rules.ErasesLate,
            KeepsOverLongNumbers = table.KeepsOverLongNumbers,
            AssignsOverLongNumbers = table.KeepsOverLongNumbers,
        };
        edit.Put(json, named: named);
        return RowVersions.Of(edit.End(head: default, mayBranch));
    }

    /// <summary>
    /// The stamp (time and writer) under which a newly written row's expiry is listed. <see cref="Expiries"/> looks up
    /// a merged row by the stamps of its live writes, so if there is exactly one, it is that write's stamp. Otherwise
    /// it is the stamp of the newest version.
    /// </summary>
    public static Stamp ExpiryStampOf(RowVersions written) =>
        written.Merged is { Writes: [var only] } ? only : written.Newest!.Stamp;
}
