using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Sites;

/// <summary>Finds the names of sites by the origins in the stamps of their writes.</summary>
internal sealed class SiteNames(string?[] names)
{
    /// <summary>Reads the sites that may have written a table.</summary>
    public static SiteNames Read(IRowReader rows, Table table)
    {
        var (own, others) = SiteRow.ReadAll(rows);
        return new SiteNames([own?.Name, .. table.Definition.Sites, .. others.Select(static other => other.Name)]);
    }

    /// <summary>A site's name; the id for one that is known no longer.</summary>
    public string Of(ulong origin) => Array.Find(names, name => name is not null && SiteIds.IsOf(origin, name)) ?? SiteIds.Text(origin);
}
