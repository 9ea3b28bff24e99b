using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Reads the conflicts of a table that several clusters (sites) share. Concurrent writes at two sites give a row two
/// versions. Either a rule discards one, which stays readable as a lost version, or both stay live until a client
/// replaces them. Such a conflict is open. The client's write names the versions by a token, the context.
/// </summary>
internal static class SharedConflicts
{
    private const int MaxOriginsInContext = 100;

    /// <summary>
    /// Reads a page of conflicts. A full page ends with an item that has only a key: the start of the next page.
    /// </summary>
    /// <param name="start">The first key; null to start at the beginning.</param>
    /// <param name="max">The maximum number of items, including that last one; at least 2.</param>
    public static IReadOnlyList<ConflictView> Read(IRowReader rows, Table table, byte[]? start, int max)
    {
        var sites = SiteNames.Read(rows, table.Name);
        var keys = SharedRows.KeysOf(table.Name);
        keys = start is { Length: > 0 } ? keys with { Start = SharedRows.RecordKeyOf(table.Name, start) } : keys;
        var found = new List<ConflictView>();
        var key = (byte[]?)null;
        var lost = new List<VersionView>();
        var bytes = 0L;
        // The conflicts table has adjacent entries for each row: one for an open conflict, and one for each lost
        // version. They are collected until the key changes.
        foreach (var row in rows.Range(SystemTables.Conflicts, keys, rows.Position.Revision))
        {
            var record = ConflictRecord.Read(row.Value);
            if (key is not null && !record.Key.Span.SequenceEqual(key))
            {
                found.Add(Read(rows, table, key, sites, lost));
                key = null;
                lost = [];
                bytes += found[^1].Length;

                // The page is full. Its last item has only the next row's key, without a context or versions.
                if (found.Count + 1 == max || bytes >= ConflictRequests.MaxBytes)
                {
                    return [.. found, new ConflictView(record.Key.ToArray(), Context: "", Versions: [])];
                }
            }

            key ??= record.Key.ToArray();

            // The entry of a lost version holds that version. The entry of an open conflict holds none.
            if (record.Versions.Newest is { } version)
            {
                lost.Add(ToView(version, VersionState.Lost, sites));
            }
        }

        // The last row is still being collected, unless there was no entry at all.
        return key is null ? found : [.. found, Read(rows, table, key, sites, lost)];
    }

    /// <summary>Reads the live versions of one row, and the context that a write needs to replace them.</summary>
    /// <param name="lost">
    /// The versions that lost, which are listed after the live ones; null when a single row is requested.
    /// </param>
    public static ConflictView Read(
        IRowReader rows,
        Table table,
        byte[] key,
        SiteNames sites,
        List<VersionView>? lost = null
    )
    {
        var versions = SharedRows
            .Read(rows, table.Name, key, rows.Position.Revision, table.Definition.Sharing.Base)
            .Versions;
        var isOpen = versions.Versions.Length > 1;
        // A list of conflicts omits the winning version, unless the conflict is still open.
        var live = isOpen || lost is null ? versions.Versions : [];
        // The context is normally the row's version vector (Seen), with one entry for each writer (origin). It must fit
        // into a header. So with too many writers it lists only the live versions' writes, which is enough to name
        // them.
        var context =
            versions.Seen.Origins.Length <= MaxOriginsInContext
                ? versions.Seen
                : RowVersions.Of(VersionVector.Empty, versions.Versions).Seen;
        return new ConflictView(
            key,
            ContextToken.Write(context, SharedRows.RecordKeyOf(table.Name, key)),
            [
                .. live.Select(version => ToView(version, isOpen ? VersionState.Open : VersionState.Current, sites)),
                // They were collected oldest first, and are listed newest first.
                .. Enumerable.Reverse(lost ?? []),
            ]
        );
    }

    private static VersionView ToView(RowVersion version, VersionState state, SiteNames sites)
    {
        var stamp = version.Stamp;
        var value = version.IsDelete ? (ReadOnlyMemory<byte>?)null : version.Content;
        var site = sites.Of(stamp.Origin);
        return new VersionView(
            string.Create(CultureInfo.InvariantCulture, $"{site}-{stamp.Time}"),
            site,
            stamp.Time,
            value,
            state
        );
    }

    /// <summary>Responds with the versions of a row of a shared table.</summary>
    public static async ValueTask RespondAsync(RequestContext request, Table table, byte[] key)
    {
        if (RequestAccess.CheckKeys(request, TouchedKeys.Row(table.Name, key, writes: false)) is { } forbidden)
        {
            await request.RejectAsync(forbidden);
            return;
        }

        await ConflictRequests.WithReservedMemoryAsync(request, () => RespondWithVersionsAsync(request, table, key));
    }

    private static async ValueTask RespondWithVersionsAsync(RequestContext request, Table table, byte[] key)
    {
        using var rows = request.ReadRows();
        var found = Read(rows, table, key, SiteNames.Read(rows, table.Name));
        var revision = rows.Position.Revision;
        await (
            found.Versions.Count > 0
                ? request.RespondAsync(
                    new Result.VersionsFound(table, found, rows.Get(table.Name, key, revision)?.Revision)
                )
                : request.RejectAsync(
                    new Problem(ProblemCode.Absent, "there is no row with this key") { Revision = revision }
                )
        );
    }
}
