using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The rights of another site: a cluster that shares tables with this one. Its token has the role <c>site</c> and that
/// site's name. It may read the changes of the shared tables. It may also write their rows, because a site forwards its
/// clients' writes of rows that only this cluster may write. Each method returns the effective caller for one kind of
/// request, or null if the token has no access.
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
        var shared = request.Node.Definitions.SharedWith(rows, site.Name).ToList();
        if (shared.Count == 0 || !IsLinked(rows, site))
        {
            return null;
        }

        // The namespace of idempotency keys normally depends on the scopes. OutcomeOwner fixes it, because another
        // table may be shared between a write and its retry.
        var writer = site.LimitedTo(Right.Write, [.. shared.Select(static table => new Scope(table.Name, Prefix: ""))]);
        return writer with { OutcomeOwner = $"$site {site.Name}", IsSite = true };
    }

    /// <summary>For a request of rows: the token may write the table, if that is shared with its site.</summary>
    public static Caller? ForRows(RequestContext request, Caller site, string table)
    {
        using var rows = request.ReadRows();
        var found = request.Node.Definitions.Find(rows, table, rows.Position.Revision);
        var isSharedWithSite = found is not null && found.Definition.Sites.Contains(site.Name);
        if (!isSharedWithSite || !IsLinked(rows, site))
        {
            return null;
        }

        return site.LimitedTo(Right.Write, [new Scope(table, Prefix: "")]) with
        {
            IsSite = true,
        };
    }

    /// <summary>Whether this cluster knows the site. A table may still name a site that was removed.</summary>
    private static bool IsLinked(IRowReader rows, Caller site) => SiteRow.Read(rows, site.Name) is not null;
}
