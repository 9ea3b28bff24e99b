using RaftCluster.Node.Api;
using RaftCluster.Node.Sites;

namespace RaftCluster.Node.Http.Sites;

/// <summary>
/// A token of the role <c>site</c> has the name of the site that shows it. It opens that site's changes, and the rows that the site sends to their
/// home. Each method gives the rights that it has in one request; null when it has none.
/// </summary>
internal static class SiteAccess
{
    /// <summary>The changes for a site hold only the tables that are shared with it.</summary>
    public static Caller? OfChanges(Call call, Caller site) => SitePath.Read(call, out var name) is null && name == site.Name ? site with { Right = Right.Admin } : null;

    /// <summary>The token counts as one that is limited to the tables that are shared with the site.</summary>
    public static Caller? OfTransactions(Call call, Caller site)
    {
        using var rows = call.Api.Store.Read();
        var shared = SharedChanges.Tables(rows, call.Api.Definitions).Where(table => table.Definition.Sites.Contains(site.Name)).ToList();
        // No limit at all would open everything.
        return shared.Count > 0 && SiteRow.Read(rows, site.Name) is not null
            ? site with { Right = Right.Write, On = [.. shared.Select(static table => new Scope(table.Name, ""))] }
            : null;
    }

    /// <summary>The token counts as one that is limited to the table, if that is shared with the site.</summary>
    public static Caller? OfRows(Call call, Caller site)
    {
        using var rows = call.Api.Store.Read();
        return TablePath.Read(call, out var table) is null
            && call.Api.Definitions.Find(rows, table, rows.Position.Revision)?.Definition.Sites.Contains(site.Name) == true
            && SiteRow.Read(rows, site.Name) is not null
                ? site with { Right = Right.Write, On = [new Scope(table, "")] }
                : null;
    }
}
