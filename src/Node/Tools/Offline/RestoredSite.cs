using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Says what happens to the links of a restored or recovered cluster that was a site: one of several clusters that
/// share tables. The new cluster may be only a copy for a test, so it connects to the other sites only if the operator
/// says that it replaces the old one.
/// </summary>
/// <param name="Connects">Whether its links resume at the start. Otherwise they wait for an operator.</param>
internal sealed record RestoredSite(string Name, bool Connects)
{
    /// <summary>
    /// Records in the new data folder that the cluster replaces the site, if the operator has said so. Then reads the
    /// site's name from the rows.
    /// </summary>
    /// <returns>The site; null if the cluster had no links.</returns>
    public static RestoredSite? Finish(string dataFolder, string rowsFolder, NodeIdentity identity, bool replacesSite)
    {
        if (replacesSite)
        {
            SiteReplacement.Confirm(dataFolder, Recovery.IdOf(identity));
        }

        using var store = RowStore.Open(Path.Combine(dataFolder, rowsFolder));
        using var rows = store.Read();

        // The pair is this cluster's own site, and the other sites.
        return SiteRow.ReadAll(rows) is ({ } own, { IsEmpty: false }) ? new(own.Name, replacesSite) : null;
    }

    /// <summary>The line of the command's output that says what happens to the links.</summary>
    public string Describe() =>
        Connects
            ? $"it replaces the site {Name}, and connects to the other sites: never start the old cluster again"
            : $"IT DOES NOT REPLICATE WITH THE OTHER SITES YET. If it replaces the site {Name}, stop the old "
                + $"cluster, start this one, and run 'raftctl site name {Name}'. {SiteReplacement.Option} makes "
                + "that step unnecessary";
}
