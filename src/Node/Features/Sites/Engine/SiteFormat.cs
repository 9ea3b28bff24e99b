using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The format of pages (replication responses), which also stands for all that a site does with them. Each site states
/// its format in its requests and in its pages, and exchanges no rows with a site whose format is lower.
/// </summary>
internal static class SiteFormat
{
    public const byte Current = 7;

    /// <summary>The format of a stored row or a request that states none.</summary>
    public const byte Unstated = 1;

    /// <summary>The version of the logic by which the state machine merges rows of the current format.</summary>
    private const int MergeRules = 4;

    /// <summary>Gives this site's identity the current format, and the merge rules that go with it.</summary>
    public static OwnSite Adopt(OwnSite self) => self with { Format = Current, MergeRulesVersion = MergeRules };

    /// <summary>
    /// Whether each of these sites has responded, and with the current format. The row of a site that has never
    /// responded has that format too, but only as an assumption.
    /// </summary>
    /// <param name="sites">The sites of a table, with this one or without.</param>
    public static bool IsReportedByAll(IRowReader rows, IEnumerable<string> sites) =>
        OwnSite.Read(rows) is { } self
        && sites.All(site => site == self.Name || SiteRow.Read(rows, site) is { Id: not 0, IsOutdated: false });

    /// <summary>Explains at either end why a site with a lower format is refused, and what to do.</summary>
    public static string Refusal(string site, int format) =>
        $"the site {site} uses replication format {format}, and format {Current} is required: upgrade {site} to the "
        + "current release, or run 'raftctl upgrade finish' there if it runs 0.8.0";
}
