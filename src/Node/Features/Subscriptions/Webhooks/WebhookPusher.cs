using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Outbound;

namespace RaftCluster.Node.Features.Subscriptions.Webhooks;

/// <summary>
/// Pushes the events of subscriptions to their receivers. It decides nothing about order or retries: it sends what it
/// is handed, and reports how that ended.
/// </summary>
/// <param name="budgets">The node's budgets, of which each connection takes a socket.</param>
/// <param name="resolve">Finds the addresses of a name; null for the system's resolver.</param>
internal sealed class WebhookPusher(
    NodeOptions options,
    NodeBudgets budgets,
    TimeProvider time,
    NameResolver? resolve = null
) : IPusher
{
    /// <summary>After this long without events, a push closes its sockets.</summary>
    private static readonly TimeSpan _idleTimeout = TimeSpan.FromSeconds(10);

    /// <summary>Why the node's allow list forbids a receiver; null if it is allowed.</summary>
    public string? ValidateTarget(PushTarget target) => options.WebhookAllow.Validate(target.Url);

    /// <summary>
    /// Sends one subscription's events until it is stopped or a request throws. Each request runs on a connection of
    /// its own, so the number of connections limits the concurrency.
    /// </summary>
    public async Task PushAsync(IDeliveries deliveries, CancellationToken stopped)
    {
        var target = deliveries.Definition.Push!;
        var bodies = new PushBodies(
            deliveries.Definition.Format,
            options.Cluster,
            inBatches: target.Max > 1,
            deliveries.HasKeyColumn
        );
        var connections = new ReceiverConnections(
            deliveries.Name,
            target.Concurrency,
            budgets,
            () => new WebhookSender(options.WebhookAllow, time, resolve)
        );
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(stopped);
        List<Task> requests = [];
        try
        {
            while (true)
            {
                await WaitForEventsAsync(deliveries, connections, ended.Token);

                // Get the socket first, so that the wait for one is not a failed attempt and holds no event's memory.
                var connection = await connections.RentAsync(ended.Token);
                if (TryNext(deliveries, connections, connection) is { } delivery)
                {
                    // Failed requests stay in the list, so that their exception is thrown at the end.
                    _ = requests.RemoveAll(static request => request.IsCompletedSuccessfully);
                    requests.Add(Task.Run(() => SendAsync(connection, delivery), CancellationToken.None));
                }
            }
        }
        finally
        {
            // Wait for all requests to return their connections, close those, and only then throw a request's error.
            await ended.CancelAsync();
            var all = Task.WhenAll(requests);
            await all.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            connections.CloseIdle();
            await all;
        }

        async Task SendAsync(ReceiverConnection connection, Delivery delivery)
        {
            DeliveryOutcome? outcome = null;
            try
            {
                var body = bodies.Make(delivery.Events);
                outcome = await connection.Sender.SendAsync(target, deliveries.Secrets, body, ended.Token);
                deliveries.Report(delivery, outcome);
            }
            catch
            {
                // End the whole push. Otherwise a request that threw would block its keys unnoticed while the others
                // continue.
                await ended.CancelAsync();
                throw;
            }
            finally
            {
                delivery.Dispose();

                // The connection is reused only if the receiver has responded, with whatever HTTP status.
                var hasResponded = outcome is not (null or DeliveryOutcome.Failed { Status: null });
                connections.Return(connection, works: hasResponded);
            }
        }
    }

    /// <summary>Claims events for a connection. If there are none, it returns the connection to the pool.</summary>
    private static Delivery? TryNext(
        IDeliveries deliveries,
        ReceiverConnections connections,
        ReceiverConnection connection
    )
    {
        Delivery? delivery = null;
        try
        {
            delivery = deliveries.TryNext();
            return delivery;
        }
        finally
        {
            if (delivery is null)
            {
                connections.Return(connection, works: true);
            }
        }
    }

    /// <summary>
    /// Waits until there may be events. Meanwhile it closes the idle connections after each idle timeout.
    /// </summary>
    private static async ValueTask WaitForEventsAsync(
        IDeliveries deliveries,
        ReceiverConnections connections,
        CancellationToken cancellation
    )
    {
        while (true)
        {
            cancellation.ThrowIfCancellationRequested();
            using var idle = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            idle.CancelAfter(_idleTimeout);
            if (await deliveries.WaitForNextAsync(idle.Token))
            {
                return;
            }

            connections.CloseIdle();
        }
    }
}
