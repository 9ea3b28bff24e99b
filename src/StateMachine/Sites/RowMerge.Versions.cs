using System.Collections.Immutable;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

// RowMerge merges another site's record of one row into the local record. This part decides which versions remain in
// a table whose rows are merged as a whole; RowMerge.Columns.cs has the other tables. There are two steps:
// 1. MergeVersions finds the versions that neither side has replaced. For a local client's write that names the
//    versions it replaces (a resolution), Resolve does that instead.
// 2. If several remain, they are concurrent, and ApplyConflictRule chooses by the table's rule: "newest" keeps one, and
//    "record", "prompt" and "home" keep all (KeepsConcurrentVersions).
//
// Seen is a row's version vector. "table" is the shared table, and Losses stores its lost versions in $conflicts.
// Expiries say when each version ends. An expired version (IsExpiredVersion) is a delete that has kept the stamp (time
// and writer) and the expiry of its write.
internal readonly partial struct RowMerge
{
    /// <summary>The versions of two records that neither side has replaced.</summary>
    /// <param name="expiries">Those of both records. Only <c>ChooseWhenNoneIsLeft</c> may add one.</param>
    private RowVersions MergeVersions(SharedRecord local, SharedRecord remote, ref Expiries expiries)
    {
        var result = local.MergeVersions(remote, revives: shared.Rules.RevivesExpiredWrites);
        if (result.Newest is not null || !shared.Rules.ReplicatesExpiry)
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

    /// <summary>Stamps a client's write that resolves a conflict, and removes the versions that it had read.</summary>
    /// <param name="write">Its only version has the new value, and its vector is what the client had read.</param>
    private RowVersions Resolve(RowVersions local, RowVersions write)
    {
        // A row without versions may have had a tombstone that was removed. SeenByNewRow covers all such deletes.
        var seen = local.Newest is null ? table.SeenByNewRow(rows, shared) : local.Seen;
        // The entry's time, but later than every write that the row has seen.
        var time = Math.Max(rows.Time, SharedRows.LatestTimeIn(seen) + 1);
        var written = write.Newest! with { Stamp = Stamp.At(time, shared.OriginIn(table)) };
        if (table.MergesByColumns)
        {
            // Such a row has a single version, so it does not matter what the client had read.
            return MergedWrites.Write(rows, shared, table, local, written.Stamp, SharedRows.ValueOf(written));
        }

        // The client's version vector only selects among the local versions. Adding it to the row's vector could
        // discard writes that no client has read.
        var unreadVersions = local.Versions.Where(version => !write.Seen.Has(version.Stamp));
        return RowVersions.Of(seen, unreadVersions.Append(written));
    }

    /// <summary>Applies the table's rule to concurrent versions, and drops those that lose.</summary>
    /// <returns>
    /// The row, and the versions that were dropped because a later one has the same value. Under the rule
    /// <c>newest</c>, other sites may have stored those as lost, and must be told. Other rules report none.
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

        // For the metrics. A row's first version is no conflict, so going from none or one to three counts two.
        var newConflicts = Math.Max(0, live.Count - Math.Max(1, before.Versions.Length));
        shared.Conflicts.Add(table.Rule, newConflicts);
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
        if (!shared.Rules.RecognizesCopies)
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
