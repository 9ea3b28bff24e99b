using System.Collections.Immutable;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part decides which versions remain,
// and stores those that lose. A row is merged in one of two ways:
// - As a whole: MergeVersions finds the versions that neither side has replaced. If there are several,
//   ApplyConflictRule chooses: "record", "prompt" and "home" keep all (KeepsConcurrentVersions), "newest" only one.
// - Column by column: MergeColumns combines both sides into one version.
// Resolve handles a local client's write that names the versions it replaces.
//
// Seen is a row's version vector. "table" is the shared table, and Losses stores its lost versions in $conflicts.
// An expired version (IsExpiredVersion) is a delete that has kept the stamp and the expiry of its write.
// UsesRulesV2 and UsesRulesV3 are false only under older merge rules, whose log entries must keep their exact effect.
// Read them as true to see the newest behaviour.
internal readonly partial struct RowMerge
{
    /// <summary>The versions of two records that neither side has replaced.</summary>
    private RowVersions MergeVersions(SharedRecord local, SharedRecord remote, ref Expiries expiries)
    {
        var result = local.MergeVersions(remote, revives: shared.UsesRulesV3);
        if (result.Newest is not null || !shared.UsesRulesV2)
        {
            return result;
        }

        // The merge has left no version, but a record needs one.
        var versionsOfBoth = RowVersions.Of(result.Seen, [.. local.Versions.Versions, .. remote.Versions.Versions]);
        return ChooseWhenNoneIsLeft(versionsOfBoth, result.Seen, ref expiries);
    }

    /// <summary>Handles the rare merge in which each side has removed the versions of the other.</summary>
    /// <remarks>
    /// Example: a1 and b1 are concurrent. Site A has expired a1 and still has b1, while B has expired b1 and still has
    /// a1. Each side has seen the other's version and lacks it, so the merge removes both. Unless a keep-alive has
    /// saved one, the newest then becomes the tombstone. Restoring both instead could let a replaced value return.
    /// </remarks>
    private RowVersions ChooseWhenNoneIsLeft(RowVersions versionsOfBoth, VersionVector seen, ref Expiries expiries)
    {
        if (!table.Rule.KeepsConcurrentVersions())
        {
            // Under "newest" a row has one version, which an expiry turns into a delete but never drops. So no expiry
            // has removed these versions, and ApplyConflictRule can choose among all of them.
            return versionsOfBoth;
        }

        if (expiries.FindKeptAlive(versionsOfBoth) is { } kept)
        {
            return RowVersions.Of(seen, [kept]);
        }

        var newest = versionsOfBoth.Newest!;
        if (!newest.IsDelete && !expiries.Of(newest.Stamp).IsTimed)
        {
            // A tombstone without an expiry would look like a client's delete. This version has no deadline to list, so
            // give it Final, an expiry that no keep-alive can undo.
            expiries = expiries.With(newest.Stamp, Expiry.Final);
        }

        return RowVersions.Of(seen, [new RowVersion(newest.Stamp, IsDelete: true, Content: default)]);
    }

    // Stamps a client's write that resolves a conflict, and removes the versions that the client had read. The write's
    // Seen is the client's context, and its only version has the new value.
    private RowVersions Resolve(RowVersions local, RowVersions write)
    {
        // A row without versions may have had a tombstone that was since forgotten, so the write must follow all of the
        // table's forgotten tombstones.
        var seen = local.Newest is null ? table.SeenByNewRow(rows, shared) : local.Seen;
        // The entry's time, but later than every write that the row has seen.
        var time = Math.Max(rows.Time, SharedRows.LatestTimeIn(seen) + 1);
        var written = write.Newest! with { Stamp = Stamp.At(time, shared.OriginIn(table)) };
        if (table.MergesByColumns)
        {
            // A merged row has a single version, so the client's context has nothing to select.
            return MergedWrites.Write(rows, shared, table, local, written.Stamp, SharedRows.ValueOf(written));
        }

        // The client's version vector only selects among the local versions. Adding it to the row's vector could
        // discard writes that no client has read.
        var unreadVersions = local.Versions.Where(version => !write.Seen.Has(version.Stamp));
        return RowVersions.Of(seen, unreadVersions.Append(written));
    }

    /// <summary>Merges a row column by column, and stores the concurrent writes that lose.</summary>
    private RowVersions MergeColumns(
        SharedRecord stored,
        SharedRecord received,
        IReadOnlyDictionary<string, ColumnRule> columns,
        Expiries expiries
    )
    {
        // Each side first gets back the expired writes that the other has kept alive. Otherwise the merge would take
        // them for removed.
        var local = shared.UsesRulesV3 ? ExpiredWrites.Revive(stored, received) : stored.Versions;
        var remote = shared.UsesRulesV3 ? ExpiredWrites.Revive(received, stored) : received.Versions;
        var localRow = SharedRows.ToMergedRow(local, columns);
        var remoteRow = SharedRows.ToMergedRow(remote, columns);
        var areConcurrent = !localRow.Seen.Covers(remoteRow.Seen) && !remoteRow.Seen.Covers(localRow.Seen);
        if (areConcurrent)
        {
            var localLosses = LostBy(localRow, remoteRow, expiries);
            var remoteLosses = LostBy(remoteRow, localRow, expiries);
            if (shared.UsesRulesV2)
            {
                DropEarlierLosses(local, received with { Versions = remote }, remoteLosses);
            }

            StoreLosses(localRow, localLosses);
            StoreLosses(remoteRow, remoteLosses);
        }

        return RowVersions.Of(localRow.Merge(remoteRow));
    }

    /// <summary>
    /// Removes from <c>$conflicts</c> the lost versions of earlier merges that are no longer worth keeping.
    /// </summary>
    /// <remarks>
    /// Example: B's write b1 has lost here to a1. Now b2 arrives, which B wrote before it knew of a1.
    /// <c>DropReplaced</c> drops b1 in two cases. Either b2 has overwritten all of b1, so B has itself given b1 up. Or
    /// b2 loses too (<c>losesAgain</c>), and is stored with B's complete row, which has what is left of b1.
    /// </remarks>
    private void DropEarlierLosses(
        RowVersions local,
        SharedRecord remote,
        List<(Stamp Lost, Stamp Winner)> remoteLosses
    ) =>
        Losses.DropReplaced(
            local,
            remote,
            losesAgain: earlier =>
                remoteLosses.Exists(loss => loss.Lost.Origin == earlier.Origin && loss.Lost > earlier)
        );

    /// <summary>The writes of one side that lose against the other side, each with its winner.</summary>
    private List<(Stamp Lost, Stamp Winner)> LostBy(MergedRow side, MergedRow otherSide, Expiries expiries)
    {
        // A merged row expires by a delete whose stamp (Last) has an expiry. If that loses, no client's write is lost.
        var hasExpired = !side.Exists && !expiries.Of(side.Last).IsNever;
        if (hasExpired)
        {
            return [];
        }

        // A lost version holds the complete row, so the latest of each origin represents its earlier ones. Version 1 of
        // the merge rules stores them all.
        var losses = ColumnConflicts.LostBy(side, otherSide);
        return shared.UsesRulesV2
            ? [.. losses.OrderByDescending(static loss => loss.Lost).DistinctBy(static loss => loss.Lost.Origin)]
            : [.. losses];
    }

    /// <summary>Stores one side's row, as it was before the merge, under the stamp of each write that lost.</summary>
    private void StoreLosses(MergedRow side, List<(Stamp Lost, Stamp Winner)> losses)
    {
        foreach (var (lost, winner) in losses)
        {
            // The winners stay empty if both writes have one origin. DropReplaced never drops such a lost version.
            var winners = VersionVector.Empty.With(winner).Without(lost.Origin);
            Losses.Store(side.Version with { Stamp = lost }, winners);
        }
    }

    /// <summary>Applies the table's rule to concurrent versions, and drops those that lose.</summary>
    /// <returns>
    /// The row, and the versions that were dropped as duplicates of a later one. Other sites may have stored those as
    /// lost, and must drop them too. Only <c>newest</c> stores losers here, so the other rules report none. Version 1
    /// of the merge rules reports none either.
    /// </returns>
    private (RowVersions Row, ImmutableArray<Stamp> Duplicates) ApplyConflictRule(
        RowVersions before,
        RowVersions result,
        Expiries expiries
    )
    {
        var distinct = WithoutDuplicates(result, expiries);
        if (table.Rule.KeepsConcurrentVersions())
        {
            return (KeepAllUnexpired(before, result.Seen, distinct, expiries), []);
        }

        return (KeepNewest(result.Seen, distinct, expiries), DuplicatesIn(result, distinct));
    }

    /// <summary>Keeps all versions except the expired ones. If all have expired, the newest is the tombstone.</summary>
    private RowVersions KeepAllUnexpired(
        RowVersions before,
        VersionVector seen,
        List<RowVersion> versions,
        Expiries expiries
    )
    {
        var live = versions.FindAll(version => !expiries.IsExpiredVersion(version));
        // For the metrics, count the versions that this merge adds. A row's first version is no conflict: going from
        // none or one to three versions counts two.
        shared.Conflicts.Add(table.Rule, Math.Max(0, live.Count - Math.Max(1, before.Versions.Length)));
        return RowVersions.Of(seen, live.Count > 0 ? live : [versions[0]]);
    }

    /// <summary>
    /// Keeps the newest version, and stores the others as lost, unless they have expired. The newest wins even if it
    /// has expired itself, so that the result does not depend on when the sites connect.
    /// </summary>
    private RowVersions KeepNewest(VersionVector seen, List<RowVersion> versions, Expiries expiries)
    {
        var newest = versions[0];
        foreach (var lost in versions.Skip(1).Where(version => !expiries.IsExpiredVersion(version)))
        {
            Losses.Store(lost, winners: VersionVector.Empty.With(newest.Stamp));
        }

        return RowVersions.Of(seen, [newest]);
    }

    private ImmutableArray<Stamp> DuplicatesIn(RowVersions row, List<RowVersion> distinct)
    {
        if (!shared.UsesRulesV2)
        {
            return [];
        }

        var allStamps = row.Versions.Select(static version => version.Stamp);
        return [.. allStamps.Except(distinct.Select(static version => version.Stamp))];
    }

    /// <summary>
    /// The versions, newest first, without each one for which a newer one has the same value: two sites that write the
    /// same have no conflict. The newer one must also last as long, or the value would expire early.
    /// </summary>
    private static List<RowVersion> WithoutDuplicates(RowVersions row, Expiries expiries)
    {
        return row
            .Versions.Where((version, index) => !row.Versions.Take(index).Any(newer => Repeats(newer, version)))
            .ToList();

        bool Repeats(RowVersion newer, RowVersion older) =>
            newer.IsDelete == older.IsDelete
            && newer.Content.Span.SequenceEqual(older.Content.Span)
            && expiries.Outlasts(newer.Stamp, older.Stamp);
    }
}
