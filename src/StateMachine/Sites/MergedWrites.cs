using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Applies a local write to a shared row whose columns are merged. Such a row has two forms: the newer one keeps a
/// branch (a set of columns) for each concurrent write, and the older one a single set. The newer form is used only if
/// all sites of the table can read it.
/// </summary>
/// <remarks>
/// A merged row can store metadata (a head) with each write. Only tables without a leader use that, so it is empty
/// here.
/// </remarks>
internal static class MergedWrites
{
    /// <summary>The first format of replication responses (pages) in which a site can read branches.</summary>
    private const int PagesWithBranches = 2;

    /// <summary>Returns a row's record after a local put or delete.</summary>
    /// <param name="rows">The transaction's rows, in which the other sites' page formats are looked up.</param>
    /// <param name="shared">The shared tables.</param>
    /// <param name="before">The row before the write.</param>
    /// <param name="value">The new value; null to delete the row.</param>
    public static RowVersions Write(
        Overlay rows,
        SharedTables shared,
        SharedTable table,
        RowVersions before,
        in Stamp stamp,
        ReadOnlyMemory<byte>? value
    )
    {
        var row = SharedRows.ToMergedRow(before, table.Columns!);
        var needsOlderForm = !shared.UsesRulesV2 && !row.IsBranched;
        if (needsOlderForm)
        {
            // The site still merges like release 0.2.0 (version 1 of the merge rules). Such log entries must keep their
            // exact effect, which MergedRow.Write has.
            return RowVersions.Of(row.Write(stamp, value, head: default, table.Columns));
        }

        // A row that has branches keeps them. Otherwise every other site of the table must be able to read them.
        var mayBranch = row.IsBranched || table.DoOthersAccept(rows, shared, PagesWithBranches);
        if (value is not { } json)
        {
            // With seen: null, the delete removes all current writes of the row.
            return RowVersions.Of(row.Remove(stamp, seen: null, head: default, mayBranch));
        }

        var edit = new MergedEdit(row, stamp, table.Forms);
        edit.Put(json);
        return RowVersions.Of(edit.End(head: default, mayBranch));
    }

    /// <summary>
    /// The stamp under which a newly written row's expiry is listed. For a row that is merged by columns and has
    /// exactly one live write, it is that write's stamp. Otherwise it is the stamp of the newest version.
    /// </summary>
    public static Stamp ExpiryStampOf(RowVersions written) =>
        written.Merged is { Writes: [var only] } ? only : written.Newest!.Stamp;
}
