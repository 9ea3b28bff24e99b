using System.Globalization;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Reads the conflicts of a table without a leader: rows that concurrent writes have left with several versions. It
/// converts them to the form that responses use, which is the same as for shared tables.
/// </summary>
internal static class LeaderlessConflicts
{
    /// <summary>Lists the rows that have an open conflict in any replica that responds.</summary>
    /// <param name="start">The first key; null to start at the beginning.</param>
    public static async ValueTask<IReadOnlyList<ConflictView>> ListAsync(
        RequestContext request,
        Table table,
        byte[]? start,
        int max
    )
    {
        var site = SiteOf(request);
        var found = await request
            .Node.Get<LeaderlessNode>()
            .Admin.FindConflictsAsync(table, start, max, ConflictRequests.MaxBytes, request.Aborted);
        return [.. found.Select(row => ToView(table, row.Key, row.Context, row.Versions, site))];
    }

    /// <summary>Converts the versions of a row that was read.</summary>
    public static ConflictView ToView(RequestContext request, Table table, byte[] key, RowOutcome.Found found) =>
        ToView(table, key, found.Context, found.Versions, SiteOf(request));

    private static ConflictView ToView(
        Table table,
        byte[] key,
        string context,
        IReadOnlyList<RowView> versions,
        string? site
    )
    {
        var state = versions.Count > 1 ? VersionState.Open : VersionState.Current;
        // A version that never expires shows a TTL of 0 only if the table has a default TTL.
        long? ttlIfPermanent = table.Definition.Leaderless!.TtlMs > 0 ? 0 : null;
        return new ConflictView(key, context, [.. versions.Select(ToVersionView)]);

        VersionView ToVersionView(RowView version)
        {
            // In such a table, a version's revision is the time of its write. With the writer's id (origin), it is
            // unique.
            var id = string.Create(CultureInfo.InvariantCulture, $"{version.Origin:x16}-{version.Revision}");
            return new(id, site, version.Revision, version.Value, state) { TtlMs = version.TtlMs ?? ttlIfPermanent };
        }
    }

    /// <summary>This cluster's name as a site; null if it has none.</summary>
    private static string? SiteOf(RequestContext request)
    {
        using var rows = request.ReadRows();
        return OwnSite.Read(rows)?.Name;
    }
}
