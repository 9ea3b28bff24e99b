using System.Globalization;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Api;

/// <summary>The conflicts of a shared table: versions that lost, or that stand side by side.</summary>
internal static class SharedConflicts
{
    /// <summary>Reads a page. A full one ends with the mere key of the row that begins the next.</summary>
    /// <param name="rows">A read view.</param>
    /// <param name="table">The table.</param>
    /// <param name="start">The first key; null for the first of all.</param>
    /// <param name="most">The most rows with that key; at least 2.</param>
    public static IReadOnlyList<ShownConflict> Read(IRowReader rows, Table table, byte[]? start, int most)
    {
        var sites = SiteNames.Read(rows, table.Name);
        var keys = SharedRows.KeysOf(table.Name);
        keys = start is { Length: > 0 } ? keys with { Start = SharedRows.KeyOf(table.Name, start) } : keys;
        var found = new List<ShownConflict>();
        var (key, lost, bytes) = ((byte[]?)null, new List<ShownVersion>(), 0L);
        foreach (var row in rows.Range(SystemTables.Conflicts, keys, rows.Position.Revision))
        {
            var record = ConflictRecord.Read(row.Value);
            if (key is not null && !record.Key.Span.SequenceEqual(key))
            {
                found.Add(Read(rows, table, key, sites, lost));
                (key, lost, bytes) = (null, [], bytes + found[^1].Length);
                if (found.Count + 1 == most || bytes >= ConflictRequests.MostBytes)
                {
                    return [.. found, new ShownConflict(record.Key.ToArray(), "", [])];
                }
            }

            key ??= record.Key.ToArray();
            if (record.Versions.Newest is { } version)
            {
                lost.Add(Show(version, VersionState.Lost, sites));
            }
        }

        return key is null ? found : [.. found, Read(rows, table, key, sites, lost)];
    }

    /// <summary>Reads the versions of one row that are not lost, and the context of a write that replaces them.</summary>
    /// <param name="rows">A read view.</param>
    /// <param name="table">The table.</param>
    /// <param name="key">The row's key.</param>
    /// <param name="sites">What the clusters are called.</param>
    /// <param name="lost">Versions that lost, to be shown behind them; null for one that is asked for by itself.</param>
    public static ShownConflict Read(IRowReader rows, Table table, byte[] key, SiteNames sites, List<ShownVersion>? lost = null)
    {
        var versions = SharedRows.Read(rows, table.Name, key, rows.Position.Revision, table.Definition.Sharing.Base).Versions;
        var isOpen = versions.Versions.Length > 1;
        // A list of conflicts shows what is in conflict, and not what won.
        var standing = isOpen || lost is null ? versions.Versions : [];
        return new ShownConflict(key, ContextToken.Write(versions.Seen, SharedRows.KeyOf(table.Name, key)),
        [
            .. standing.Select(version => Show(version, isOpen ? VersionState.Open : VersionState.Current, sites)),
            .. Enumerable.Reverse(lost ?? []),
        ]);
    }

    private static ShownVersion Show(RowVersion version, VersionState state, SiteNames sites)
    {
        var (stamp, value) = (version.Stamp, version.IsDelete ? (ReadOnlyMemory<byte>?)null : version.Content);
        var site = sites.Of(stamp.Origin);
        return new ShownVersion(string.Create(CultureInfo.InvariantCulture, $"{site}-{stamp.Time}"), site, stamp.Time, value, state);
    }
}
