using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Subscriptions.Webhooks;
using RaftCluster.Node.Http;
using RaftCluster.Node.Operations.Metrics;
using RaftCluster.Node.Operations.Retention;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>Subscriptions: the leader delivers changes to workers and webhooks.</summary>
internal sealed class SubscriptionsFeature : IFeature
{
    private SubscriptionManager _subscriptions = null!;

    public IReadOnlyList<Route> Routes => SubscriptionRoutes.All;

    public IReadOnlyList<SeriesDefinition> Series => SubscriptionSeries.All;

    public void Register(HttpServices node, ILoggerFactory logging)
    {
        var options = node.Options;
        var services = new SubscriptionServices(
            node.Consensus,
            node.Feeds,
            node.Definitions,
            node.Budgets,
            node.History.ClusterId,
            node.Time,
            logging.CreateLogger("RaftCluster.Node.Subscriptions"),
            () => HeldHistory.IsDiskLow(node.Consensus, node.Space?.GetRecent())
        )
        {
            // The time for which history is certain to stay. With a limit on the number of revisions that is zero,
            // because many writes can push out history of any age.
            HistoryRetention = options.KeepRevisions is null ? options.KeepHistory : TimeSpan.Zero,
        };
        _subscriptions = new SubscriptionManager(services)
        {
            Pusher = new WebhookPusher(options, node.Budgets, node.Time),
        };
        node.Add(_subscriptions);
        // Keep compaction from dropping the revisions that a subscription has not delivered yet.
        node.HistoryHolders.Add(new SubscriptionHolds(_subscriptions));

        var metrics = node.Diagnosis.Metrics;
        metrics.Add(metrics.Define(Series), new SubscriptionsCollector(_subscriptions.GetStatuses));
    }

    public Route? FindRoute(Call call) => SubscriptionRoutes.Find(call.Target.Path);

    /// <summary>Writes the response for a result of this feature; null for any other result.</summary>
    public Task? TryRespond(Call call, Result result) =>
        result switch
        {
            EventsTaken taken => SubscriptionResponses.WriteResponseAsync(call, taken).AsTask(),
            ClaimUpdated kept => SubscriptionResponses.WriteResponseAsync(call, kept).AsTask(),
            SubscriptionDefined defined => SubscriptionResponses.WriteResponseAsync(call, defined).AsTask(),
            SubscriptionFound found => SubscriptionResponses.WriteResponseAsync(call, found).AsTask(),
            SubscriptionsListed listed => SubscriptionResponses.WriteResponseAsync(call, listed).AsTask(),
            LettersListed listed => SubscriptionResponses.WriteResponseAsync(call, listed).AsTask(),
            _ => null,
        };

    public void Start() => _subscriptions.Start();

    public ValueTask DisposeAsync() => _subscriptions.DisposeAsync();
}
