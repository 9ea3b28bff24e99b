using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Devices;
using RaftCluster.Node.Features.Documents;
using RaftCluster.Node.Features.Etcd;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.Node.Features.Sites;
using RaftCluster.Node.Features.Subscriptions;
using RaftCluster.Node.Http;
using RaftCluster.Node.Migrations;
using RaftCluster.Node.Operations.Metrics;

namespace RaftCluster.Node.Host;

/// <summary>The list of features. Every node has all of them, because every node applies every entry.</summary>
internal static class NodeFeatures
{
    public static IEnumerable<Route> AllRoutes => Routes.With(Create());

    public static IEnumerable<SeriesDefinition> AllSeries =>
        Series.All.Concat(Create().SelectMany(feature => feature.Series));

    /// <summary>Creates the features of one node. They start in this order, and stop in reverse.</summary>
    public static IFeature[] Create(BackupSource? backups = null, LeaderlessNode? leaderless = null) =>
        [
            new LeaderlessFeature(leaderless),
            new SitesFeature(SiteMigration.Find),
            new BackupsFeature(backups),
            new SignInFeature(),
            new SubscriptionsFeature(),
            new DocumentsFeature(),
            new DevicesFeature(),
            new EtcdFeature(),
        ];
}
