using System.Collections.Immutable;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part makes up for the forgotten
// tombstone of a row that is merged by columns, when a restored site brings what that tombstone had removed.
//
// Every write that the table's vector (table.Forgotten) covers has been here. So if the local record knows nothing of
// such a write, it belonged to a row that was deleted, and whose tombstone is gone. That holds for a branch, and for a
// writer's part of a sum, which has the time of its last change.
//
// Example: A adds 5 to a counter, which expires, and all sites forget it. B is restored from a backup that has the 5.
// If B sends that row, its branch is dropped. If B first adds 1, its new branch has both amounts, and the 5 is
// cancelled.
//
// A site that has not forgotten the tombstone can't tell that from a write which was concurrent with the delete. But
// if the counter was created again, its new branch has seen the 5 and lacks it, which every site can see.
internal readonly partial struct RowMerge
{
    /// <summary>Whether a merged row may have had a tombstone that this site has forgotten.</summary>
    private bool MayLackMergedTombstone => table.MayHaveForgottenMergedRows(rows, shared);

    /// <summary>
    /// Adds to the local vector the received writes that a forgotten tombstone had removed, so that the merge drops
    /// them. Their row stays readable as a lost version.
    /// </summary>
    private SharedRecord CoverDeletedBranches(SharedRecord stored, SharedRecord remote)
    {
        var forgotten = table.Forgotten(rows);
        var deleted = remote
            .LiveWrites.Where(write => forgotten.Has(write) && !stored.Versions.Seen.Has(write))
            .ToList();
        if (deleted.Count == 0)
        {
            return stored;
        }

        Losses.Store(remote.Versions.Newest! with { Stamp = deleted.Max() });
        var local = SharedRows.ToMergedRow(stored.Versions, table.Columns!);
        var seen = deleted.Aggregate(local.Seen, static (all, write) => all.With(write));
        var last = deleted.Append(local.Last).Max();
        if (!local.Exists && deleted.Count == remote.LiveWrites.Count())
        {
            // Nothing is left. The tombstone needs a stamp of its own, or it would pass for the expiry of that write.
            var time = SharedRows.LatestTimeIn(seen.With(forgotten).With(remote.Versions.Seen)) + 1;
            last = Stamp.At(time, shared.OriginIn(table));
        }

        return stored with
        {
            Versions = RowVersions.Of(MergedRow.Of(seen.With(last), last, local.Branches, local.Sums)),
        };
    }

    /// <summary>Takes the amounts of a forgotten row out of the result of a merge.</summary>
    /// <param name="local">The row before the merge.</param>
    /// <param name="expiries">Those of both records. A write that cancels amounts gets the row's.</param>
    private MergedRow WithoutDeletedAmounts(MergedRow merged, MergedRow local, ref Expiries expiries)
    {
        var counted = FindReplacedParts(merged, local);
        if (MayLackMergedTombstone && FindDeletedParts(merged.Sums, local) is [_, ..] deleted)
        {
            // The row must not remember these parts, or they would look known when a later branch brings them again.
            var sums = deleted.Aggregate(
                merged.Sums,
                static (all, part) =>
                    all.SetItem(part.Column, ((MergedColumn.Sum)all[part.Column]).Without(part.Write.Origin))
            );
            merged = MergedRow.Of(merged.Seen, merged.Last, merged.Branches, sums);

            // A surviving branch may have an earlier state of such a part than the one that was just removed.
            counted.AddRange(
                FindDeletedParts(merged.Columns, local)
                    .FindAll(part => ((MergedColumn.Sum)merged.Columns[part.Column]).Counts(part.Write))
            );
        }

        if (counted.Count == 0)
        {
            return merged;
        }

        // A branch must be the same at all sites, so only a new write can change the sum. Sites that do so concurrently
        // write the same cancellation, which counts once. The edit gets no merge rules, because converting the other
        // columns to theirs would lose a number that is too long for a sum.
        var time = Math.Max(rows.Time, SharedRows.LatestTimeIn(merged.Seen) + 1);
        var edit = new MergedEdit(
            merged,
            Stamp.At(time, shared.OriginIn(table)),
            ImmutableDictionary<string, ColumnForm>.Empty
        );
        counted.ForEach(part => edit.CancelPart(part.Column, part.Write.Origin));
        var corrected = edit.End(head: default, mayBranch: true);
        expiries = expiries.With(corrected.Writes[0], expiries.OfRow(RowVersions.Of(merged)));
        return corrected;
    }

    /// <summary>The parts that count in a merged row, although a branch has seen them and lacks them.</summary>
    /// <param name="local">The row before the merge. A restored site may have built on its branches.</param>
    private List<(string Column, Stamp Write)> FindReplacedParts(MergedRow merged, MergedRow local)
    {
        var found = new List<(string, Stamp)>();
        foreach (var (name, column) in merged.Columns)
        {
            if (column is not MergedColumn.Sum sum)
            {
                continue;
            }

            var branches = merged.Branches.AddRange(local.Branches);
            foreach (var (origin, (time, _)) in sum.Parts)
            {
                var write = Stamp.At(time, origin);
                if (sum.Counts(write) && branches.Any(branch => HasReplaced(branch, name, write, local)))
                {
                    found.Add((name, write));
                }
            }
        }

        // No tombstone is forgotten while a site does not erase late, and that site would count these parts.
        return found.Count == 0 || table.DoOthersAccept(rows, shared, static site => site.ErasesLate) ? found : [];
    }

    private static bool HasReplaced(Branch branch, string column, Stamp write, MergedRow local)
    {
        if (branch.Columns.GetValueOrDefault(column) is not MergedColumn.Sum sum || sum.Has(write))
        {
            return false;
        }

        // A new row omits the origins that have ended. A restored site lacks them too, so its branch must not cancel
        // an amount that is still alive here.
        return branch.Seen.HasOrigin(write.Origin)
            ? branch.Seen.Has(write)
            : EndedOrigins.MayHaveSeen(branch.Seen, write) && WasRemoved(local, column, write);
    }

    private static bool WasRemoved(MergedRow row, string column, Stamp write)
    {
        return IsIn(row.Sums) && !row.Branches.Any(branch => IsIn(branch.Columns));

        bool IsIn(ImmutableSortedDictionary<string, MergedColumn> columns) =>
            columns.GetValueOrDefault(column) is MergedColumn.Sum sum && sum.Has(write);
    }

    /// <summary>The parts of sums that a merge has added to the row, although they have been here before.</summary>
    private List<(string Column, Stamp Write)> FindDeletedParts(
        IReadOnlyDictionary<string, MergedColumn> columns,
        MergedRow local
    )
    {
        var forgotten = table.Forgotten(rows);
        var knownSums = local.Sums;
        var found = new List<(string, Stamp)>();
        foreach (var (name, column) in columns)
        {
            var known = knownSums.GetValueOrDefault(name) as MergedColumn.Sum ?? SumParts.None;
            foreach (var (origin, (time, _)) in (column as MergedColumn.Sum ?? SumParts.None).Parts)
            {
                // Keys that are no writer's, such as that of a cancellation, are in no version vector.
                var write = Stamp.At(time, origin);

                // A row from before the sharing may have the amount as a plain value here, under an earlier definition.
                if (
                    !known.Has(write)
                    && forgotten.Has(write)
                    && local.Columns.GetValueOrDefault(name) is null or MergedColumn.Sum
                )
                {
                    found.Add((name, write));
                }
            }
        }

        return found;
    }
}
