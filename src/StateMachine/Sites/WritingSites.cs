using System.Text;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Determines which site wrote each change of a shared row. It compares the row's record (its versions and version
/// vector) at that revision with the one before, in one read view.
/// </summary>
/// <remarks>
/// Example: a concurrent version from site B arrives at A, and is older than the one that A has. The row's newest
/// version is still A's, but the change is reported as one by B.
/// </remarks>
/// <param name="rows">The view.</param>
internal sealed class WritingSites(IRowReader rows)
{
    // Whether this cluster has its own row in $sites. If not, it shares no table.
    private readonly bool _isSite =
        rows.Get(SystemTables.Sites, SharedRows.LocalSiteKey, rows.Position.Revision) is not null;

    // For each table, what maps the origin of a write to the name of its site.
    private readonly Dictionary<string, SiteNames> _names = new(StringComparer.Ordinal);

    /// <summary>The site whose write changed a row in a revision; null when its table was not shared then.</summary>
    public string? Of(ReadOnlySpan<byte> table, ReadOnlySpan<byte> key, long revision)
    {
        // No site is reported for the system tables, or for the built-in table kv.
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

        if (!_names.TryGetValue(name, out var names))
        {
            names = SiteNames.Read(rows, name);
            _names[name] = names;
        }

        var after = SharedRecord.Read(stored.Value);
        // The earlier record is null if the row had none, or if the revision before is compacted.
        var earlier = revision > rows.OldestRevision ? rows.Get(SystemTables.Versions, recordKey, revision - 1) : null;
        return earlier is null
            ? names.Of(OriginOfFirstRecord(after, names))
            : names.Of(OriginOf(SharedRecord.Read(earlier.Value), after, names));
    }

    /// <summary>
    /// The origin of the version that has arrived or expired in this change. The row's newest version may have arrived
    /// earlier.
    /// </summary>
    private static ulong OriginOf(SharedRecord earlier, SharedRecord record, SiteNames names)
    {
        var before = earlier.Versions;
        var after = record.Versions;
#if CHAOS
        if (Mutant.Is(Mutant.NameNewestSite))
        {
            return after.Newest!.Stamp.Origin;
        }

#endif
        // A row that is not merged by columns keeps its concurrent versions, so they can be compared one by one.
        if (after.Merged is null)
        {
            if (after.Versions.FirstOrDefault(version => !before.Seen.Has(version.Stamp)) is { } arrived)
            {
                return arrived.Stamp.Origin;
            }

            // No version has arrived. If one that could expire is gone, report the site that wrote it. If one without
            // an expiry is gone, a write has replaced it, and that write is found in the version vector below.
            var expired = before.Versions.FirstOrDefault(old =>
                !earlier.Expiries.Of(old.Stamp).IsNever && after.Versions.All(one => one.Stamp != old.Stamp)
            );
            if (expired is not null)
            {
                return expired.Stamp.Origin;
            }
        }
        else if (record.Expiries.IsExpiredVersion(after.Newest!))
        {
            // A merged row has expired. Each site writes its own delete for that, but all must report the same site. So
            // report the writer of the row's last version.
            return before.Newest!.Stamp.Origin;
        }

        // Otherwise it is the latest write that the row had not seen before.
        var writes = StampsIn(after.Seen).Where(stamp => !before.Seen.Has(stamp));
#if CHAOS
        if (Mutant.Is(Mutant.NameOwnSiteForRemoval))
        {
            return writes.DefaultIfEmpty(after.Newest!.Stamp).Max().Origin;
        }

#endif
        if (after.Merged is null && after.Versions.Length < before.Versions.Length)
        {
            // A version is gone and none has arrived. A local write always adds one, so another site has caused this:
            // it has dropped a duplicate, or forgotten a tombstone. Reporting this site would make its subscriptions
            // deliver the row's remaining version as a new write.
            bool IsRemote(Stamp stamp) => !names.IsLocal(stamp.Origin);
            writes = writes.Any(IsRemote) ? writes.Where(IsRemote) : StampsIn(after.Seen).Where(IsRemote);
        }

        return writes.DefaultIfEmpty(after.Newest!.Stamp).Max().Origin;
    }

    /// <summary>The origin for a row that had no record, because it is new or from before the sharing.</summary>
    private static ulong OriginOfFirstRecord(SharedRecord record, SiteNames names)
    {
        var after = record.Versions;
        if (after.Merged is not null && record.Expiries.IsExpiredVersion(after.Newest!))
        {
            // A row from before the sharing has expired: report the site that had it, not the one that wrote the
            // delete.
            return StampsIn(after.Seen).FirstOrDefault(SharedRows.IsBeforeSharing, after.Newest!.Stamp).Origin;
        }

        // Skip the version that was already here before the sharing.
        var arrived = after.Versions.FirstOrDefault(version =>
            !SharedRows.IsBeforeSharing(version.Stamp) || !names.IsLocal(version.Stamp.Origin)
        );
        return (arrived ?? after.Newest!).Stamp.Origin;
    }

    /// <summary>The latest write of each origin in a version vector.</summary>
    private static IEnumerable<Stamp> StampsIn(VersionVector seen) =>
        seen.Origins.Select(static one => Stamp.At(one.Number, one.Origin));
}
