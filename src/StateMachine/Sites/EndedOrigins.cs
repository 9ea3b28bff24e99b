using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Keeps the version vectors of shared rows short. A vector has an entry for each origin (writer id) that has written
/// the row. A site takes another origin after a restore, and after each restart while another site is away, so a row
/// would collect ever more. This class finds the entries that a row no longer needs.
/// </summary>
/// <remarks>
/// In a row's vector (<c>Seen</c>), an origin goes through three stages:
/// <list type="number">
/// <item>Superseded: another origin of the same site has written the row later.</item>
/// <item>Ended: besides that, none of its own versions is left in the row.</item>
/// <item>Folded: all sites have that state, and its entry has moved to one vector for the whole table.</item>
/// </list>
/// The leader proposes folds (<c>SharedTombstones</c>), and <c>RowMerge</c> applies them. The table's vector is called
/// <c>forgotten</c>, because it also covers the tombstones that were removed.
/// <para>
/// Example: a row has {A1: 3, A2: 5, B: 4}, where A1 and A2 are origins of site A. The fold leaves {A2: 5, B: 4}. If a
/// restored site then sends the write 3 of A1, the table's vector shows that it was replaced.
/// </para>
/// </remarks>
public static class EndedOrigins
{
    /// <summary>The ended origins of a record. A row that is merged by columns has none: its sums need them.</summary>
    public static VersionVector In(SharedRecord record) => EndedIn(record, record.Versions.Seen);

    /// <summary>
    /// Removes from another site's record the origins that this site has folded. Each site folds on its own schedule,
    /// so the two would otherwise keep passing those origins back and forth.
    /// </summary>
    /// <param name="remote">The other site's record.</param>
    /// <param name="local">The version vector of the row here.</param>
    /// <param name="forgotten">Returns the table's vector, which has the folded origins.</param>
    public static SharedRecord WithoutFolded(SharedRecord remote, VersionVector local, Func<VersionVector> forgotten)
    {
        if (local.Origins.IsEmpty || remote.Versions.Seen.Origins.All(entry => local.HasOrigin(entry.Origin)))
        {
            return remote;
        }

        var endedAfterMerge = EndedIn(remote, remote.Versions.Seen.With(local));
        var endedAndAbsentHere = endedAfterMerge.Where(write => !local.HasOrigin(write.Origin));
        if (endedAndAbsentHere.Origins.IsEmpty)
        {
            return remote;
        }

        // An ended origin that the local row lacks was folded here if the table's vector has it.
        var tableVector = forgotten();
        return Without(remote, endedAndAbsentHere.Where(write => tableVector.Has(write)));
    }

    /// <summary>All entries of a vector but the latest of each site: {A1: 3, A2: 5, B: 4} gives {A1: 3}.</summary>
    internal static VersionVector SupersededIn(VersionVector seen)
    {
        // A vector is sorted by origin, so the origins of one site are adjacent. "latest" is the index of the current
        // site's latest write so far. Of that entry and the next one, the earlier has ended.
        var origins = seen.Origins;
        List<(ulong Origin, long Number)>? ended = null;
        for (int latest = 0, at = 1; at < origins.Length; at++)
        {
            if (!SiteNames.AreOfOneSite(origins[latest].Origin, origins[at].Origin))
            {
                latest = at;
                continue;
            }

            var isLater = origins[at].Number > origins[latest].Number;
            var earlier = isLater ? latest : at;
            (ended ??= []).Add(origins[earlier]);
            latest = isLater ? at : latest;
        }

        // A row that is older than the table's sharing has an entry for that first state (IsBeforeSharing). It stays:
        // such entries don't pile up, and folding them would rewrite every old row.
        return ended is null
            ? VersionVector.Empty
            : VersionVector.Of(ended).Where(static write => !SharedRows.IsBeforeSharing(write));
    }

    /// <summary>
    /// Whether a vector has a write, or may have had it before a fold. A site's writes arrive in order, so whoever has
    /// seen a later one has received this one too, unless the site has lost it in a rollback.
    /// </summary>
    internal static bool MayHaveSeen(VersionVector seen, Stamp write) =>
        seen.Origins.Any(entry => SiteNames.AreOfOneSite(entry.Origin, write.Origin) && entry.Number >= write.Number);

    /// <summary>Returns a record without some of its ended origins.</summary>
    internal static SharedRecord Without(SharedRecord record, VersionVector ended)
    {
        if (ended.Origins.IsEmpty)
        {
            return record;
        }

        var seen = record.Versions.Seen.Where(write => !ended.Has(write));
        Invariant.Holds(
            record.Versions.Versions.All(version => seen.Has(version.Stamp)),
            "pruning a version vector must keep the origins of the row's versions"
        );
        return record with { Versions = RowVersions.Of(seen, record.Versions.Versions) };
    }

    /// <summary>The superseded origins of a vector, except for those that the record still needs.</summary>
    private static VersionVector EndedIn(SharedRecord record, VersionVector seen)
    {
        var superseded = record.Versions.Merged is null ? SupersededIn(seen) : VersionVector.Empty;
        if (superseded.Origins.IsEmpty)
        {
            return superseded;
        }

        // Keep the origins of the row's versions, and of its expired writes, which a keep-alive at another site may
        // revive.
        var needed = record
            .Versions.Versions.Select(static version => version.Stamp)
            .Concat(record.Expiries.StampsWithDeadline())
            .Select(static write => write.Origin)
            .ToHashSet();
        return superseded.Where(write => !needed.Contains(write.Origin));
    }
}
