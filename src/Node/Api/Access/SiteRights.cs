using RaftCluster.Node.Replication.Sites;

namespace RaftCluster.Node.Api;

/// <summary>
/// The rights of a token of the role <c>site</c>, which is named after the site that presents it. Such a token may read
/// the changes for that site, and write the rows that the site forwards to their home. Each method returns the
/// effective caller for one kind of request, or null if the token has no access.
/// </summary>
internal static class SiteRights
{
    /// <summary>
    /// For a request of the changes that are meant for the site <paramref name="name"/>. That site's own token may read
    /// them all, because they contain only the tables that are shared with it.
    /// </summary>
    public static Caller? ForChanges(Caller site, string name) =>
        name == site.Name ? site with { Right = Right.Admin } : null;

    /// <summary>For a transaction: the token may write the tables that are shared with its site.</summary>
    public static Caller? ForTransactions(RequestContext request, Caller site)
    {
        using var rows = request.ReadRows();
        var shared = SitePageBuilder
            .SharedTables(rows, request.Node.Definitions)
            .Where(table => table.Definition.Sites.Contains(site.Name))
            .ToList();
        // SiteRow.Read is null for a site that this cluster does not know, as after its removal. Idempotency keys
        // normally have a namespace for each set of scopes. Here OutcomeOwner fixes it, because another table may be
        // shared between a write and its retry.
        return shared.Count > 0 && SiteRow.Read(rows, site.Name) is not null
            ? site.LimitedTo(Right.Write, [.. shared.Select(static table => new Scope(table.Name, Prefix: ""))]) with
            {
                OutcomeOwner = $"$site {site.Name}",
                IsSite = true,
            }
            : null;
    }

    /// <summary>For a request of rows: the token may write the table, if that is shared with its site.</summary>
    public static Caller? ForRows(RequestContext request, Caller site, string table)
    {
        using var rows = request.ReadRows();
        return
            request.Node.Definitions.Find(rows, table, rows.Position.Revision)?.Definition.Sites.Contains(site.Name)
                == true
            && SiteRow.Read(rows, site.Name) is not null
            ? site.LimitedTo(Right.Write, [new Scope(table, Prefix: "")]) with
            {
                IsSite = true,
            }
            : null;
    }
}
