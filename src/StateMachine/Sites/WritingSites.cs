using System.Text;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Tells readers of the change log which site caused each change of a shared row. The log does not store that. So this
/// compares the row's record (its versions and its version vector, <c>Seen</c>) before and after the change, and finds
/// the write that makes the difference. That write's origin (writer id) identifies its site.
/// </summary>
/// <remarks>
/// Example: a concurrent version from site B arrives at A, and is older than the one that A has. The row's newest
/// version is still A's, but the change is reported as one by B.
/// </remarks>
/// <param name="rows">The view of one <c>ChangeIterator</c>, which calls <c>Of</c> for its changes.</param>
internal sealed class WritingSites(IRowReader rows)
{
    // Whether this cluster has its own row in $sites. If not, it shares no table.
    private readonly bool _isSite =
        rows.Get(SystemTables.Sites, SharedRows.LocalSiteKey, rows.Position.Revision) is not null;

    private readonly Dictionary<string, SiteNames> _siteNamesByTable = new(StringComparer.Ordinal);

    /// <summary>The site whose write changed a row in a revision; null when its table was not shared then.</summary>
    public string? Of(ReadOnlySpan<byte> table, ReadOnlySpan<byte> key, long revision)
    {
        // The system tables and the built-in table kv can't be shared.
        if (!_isSite || SystemTables.IsSystem(table) || table.SequenceEqual("kv"u8))
        {
            return null;
        }

        var name = Encoding.UTF8.GetString(table);
        var recordKey = SharedRows.RecordKeyOf(name, key);
        // While a table is shared, each change of a row writes its record in the same revision.
        if (rows.Get(SystemTables.Versions, recordKey, revision) is not { } stored || stored.Revision != revision)
        {
            return null;
        }

        if (!_siteNamesByTable.TryGetValue(name, out var names))
        {
            names = SiteNames.Read(rows, name);
            _siteNamesByTable[name] = names;
        }

        var after = SharedRecord.Read(stored.Value);
        // The earlier record is null if the row had none, or if the revision before is compacted.
        var earlier = revision > rows.OldestRevision ? rows.Get(SystemTables.Versions, recordKey, revision - 1) : null;
        var origin = earlier is null
            ? OriginOfFirstRecord(after, names)
            : OriginOfChange(SharedRecord.Read(earlier.Value), after, names);
        return names.Of(origin);
    }

    /// <summary>The origin of the write that has turned one record of a row into the next.</summary>
    private static ulong OriginOfChange(SharedRecord before, SharedRecord after, SiteNames names)
    {
#if CHAOS
        if (Mutant.Is(Mutant.NameNewestSite))
        {
            return after.Versions.Newest!.Stamp.Origin;
        }

#endif
        if (HasExpiredAsMergedRow(after))
        {
            // Each site writes its own delete for that, but all must report the same site: the row's last writer.
            return before.Versions.Newest!.Stamp.Origin;
        }

        var isMergedByColumns = after.Versions.Merged is not null;
        if (isMergedByColumns)
        {
            // The latest write may also be in the vector under a second id, which shows no site (MergedEdit).
            var last = after.Versions.Newest!.Stamp;
            return before.Versions.Seen.Has(last)
                ? LatestOrigin(NewWrites(before.Versions, after.Versions), after.Versions)
                : last.Origin;
        }

        // Any other row keeps its concurrent versions apart, so they can be compared one by one.
        var changed = FindArrivedVersion(before.Versions, after.Versions) ?? FindExpiredVersion(before, after.Versions);
        return changed?.Stamp.Origin ?? OriginWithoutNewVersion(before.Versions, after.Versions, names);
    }

    private static RowVersion? FindArrivedVersion(RowVersions before, RowVersions after) =>
        after.Versions.FirstOrDefault(version => !before.Seen.Has(version.Stamp));

    /// <summary>A version that had an expiry and is gone. One without an expiry can only have been replaced.</summary>
    private static RowVersion? FindExpiredVersion(SharedRecord before, RowVersions after) =>
        before.Versions.Versions.FirstOrDefault(old =>
            !before.Expiries.Of(old.Stamp).IsNever && after.Versions.All(kept => kept.Stamp != old.Stamp)
        );

    /// <summary>
    /// The origin for a change in which no version arrived or expired. Either only the version vector has advanced, or
    /// another site has dropped a version, as a duplicate or as a forgotten tombstone.
    /// </summary>
    /// <remarks>
    /// Example: at site A, a row has the versions a1 and b1. A record from B removes b1, and adds nothing to the
    /// vector. The change is reported as B's, the latest other site in the vector. If it were reported as A's, the
    /// subscriptions at A would deliver a1 again, as a new write.
    /// </remarks>
    private static ulong OriginWithoutNewVersion(RowVersions before, RowVersions after, SiteNames names)
    {
        var newWrites = NewWrites(before, after);
        var hasFewerVersions = after.Versions.Length < before.Versions.Length;
#if CHAOS
        hasFewerVersions &= !Mutant.Is(Mutant.NameOwnSiteForRemoval);
#endif
        if (!hasFewerVersions)
        {
            return LatestOrigin(newWrites, after);
        }

        // A local write always adds a version, so another site has caused this. Take the latest remote one of the new
        // writes, or else of all writes in the vector.
        bool IsRemote(Stamp stamp) => !names.IsLocal(stamp.Origin);
        var candidates = newWrites.Any(IsRemote) ? newWrites : StampsIn(after.Seen);
        return LatestOrigin(candidates.Where(IsRemote), after);
    }

    /// <summary>The origin for a row without an earlier record: new, from before the sharing, or compacted.</summary>
    private static ulong OriginOfFirstRecord(SharedRecord record, SiteNames names)
    {
        var after = record.Versions;
        if (HasExpiredAsMergedRow(record))
        {
            // A row from before the sharing has expired: report the site that had it, not the one that wrote the
            // delete. Such a row counts as one write of that site, with a special stamp (IsBeforeSharing).
            return StampsIn(after.Seen).FirstOrDefault(SharedRows.IsBeforeSharing, after.Newest!.Stamp).Origin;
        }

        // A version that this site had before the sharing was already here, so any other one has caused the change.
        var arrived = after.Versions.FirstOrDefault(version =>
            !SharedRows.IsBeforeSharing(version.Stamp) || !names.IsLocal(version.Stamp.Origin)
        );
        return (arrived ?? after.Newest!).Stamp.Origin;
    }

    /// <summary>Whether the row is merged by columns, and was deleted by its expiry rather than by a client.</summary>
    private static bool HasExpiredAsMergedRow(SharedRecord record) =>
        record.Versions.Merged is not null && record.Expiries.IsExpiredVersion(record.Versions.Newest!);

    /// <summary>The latest write of each origin whose entry in the version vector has advanced.</summary>
    private static IEnumerable<Stamp> NewWrites(RowVersions before, RowVersions after) =>
        StampsIn(after.Seen).Where(stamp => !before.Seen.Has(stamp));

    /// <summary>The origin of the latest of some writes; if there are none, that of the row's newest version.</summary>
    private static ulong LatestOrigin(IEnumerable<Stamp> writes, RowVersions row) =>
        writes.DefaultIfEmpty(row.Newest!.Stamp).Max().Origin;

    /// <summary>The latest write of each origin in a version vector.</summary>
    private static IEnumerable<Stamp> StampsIn(VersionVector seen) =>
        seen.Origins.Select(static entry => Stamp.At(entry.Number, entry.Origin));
}
