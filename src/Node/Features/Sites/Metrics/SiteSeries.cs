using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Features.Sites;

internal static class SiteSeries
{
    private static readonly SeriesList _all = [];

    /// <summary>
    /// The expected maximum of other sites, for the number of label combinations. A table is shared by at most eight
    /// sites, including this one, but a cluster may know more.
    /// </summary>
    private const int Sites = 7;

    public static readonly SeriesDefinition SiteLag = _all.Gauge(
        "raftcluster_site_lag_seconds",
        "Replication lag: how long changes of another site have been missing here; leader only.",
        Sites,
        "site"
    );
    public static readonly SeriesDefinition SiteBacklog = _all.Gauge(
        "raftcluster_site_backlog_revisions",
        "How many revisions of this cluster another site has not confirmed; leader only.",
        Sites,
        "site"
    );
    public static readonly SeriesDefinition SiteBacklogUse = _all.Gauge(
        "raftcluster_site_backlog_ratio",
        "Age of the oldest revision that another site has not confirmed, as a fraction of --site-backlog; leader only.",
        Sites,
        "site"
    );
    public static readonly SeriesDefinition SiteTombstones = _all.Gauge(
        "raftcluster_site_tombstones",
        "Tombstones of deleted and expired rows in shared tables, as last counted; leader only."
    );
    public static readonly SeriesDefinition SiteClockOffset = _all.Gauge(
        "raftcluster_site_clock_offset_seconds",
        "How far the clock of another site is ahead of this cluster's; leader only.",
        Sites,
        "site"
    );
    public static readonly SeriesDefinition SiteStandby = _all.Gauge(
        "raftcluster_site_standby",
        "1 while a site, this one or another, has failed over and is a standby; leader only.",
        Sites + 1,
        "site"
    );
    public static readonly SeriesDefinition SiteFit = _all.Gauge(
        "raftcluster_site_fit",
        "1 while this site passes the check that sites=true adds to /readyz; leader only."
    );
    public static readonly SeriesDefinition SiteWaiting = _all.Gauge(
        "raftcluster_site_waiting",
        "1 while the link to another site is waiting, by reason; leader only.",
        Sites,
        "site",
        "reason"
    );
    public static readonly SeriesDefinition SiteWarning = _all.Gauge(
        "raftcluster_site_warning",
        "1 while a site puts shared rows at risk: history-ahead, set-back, gap, copy, "
            + "lost-definition or standby-lease; leader only.",
        // Other sites have every kind but set-back. This site can have set-back and history-ahead.
        maxLabelSets: (5 * Sites) + 2,
        "site",
        "kind"
    );

    public static IReadOnlyList<SeriesDefinition> All => _all;
}
