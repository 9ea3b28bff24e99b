using RaftCluster.Node.Platform.Budgets;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Outbound;

namespace RaftCluster.Node.Features.Subscriptions.Webhooks;

/// <summary>
/// Pushes the events of subscriptions to their receivers. It decides nothing about order or retries: it sends what it
/// is handed, and reports how that ended.
/// </summary>
/// <param name="options">The node's options.</param>
/// <param name="budgets">The node's budgets, of which each connection takes a socket.</param>
/// <param name="time">The clock.</param>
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

    /// <inheritdoc/>
    public string? ValidateTarget(PushTarget target) => options.WebhookAllow.Validate(target.Url);

    /// <inheritdoc/>
    public async Task PushAsync(IDeliveries deliveries, CancellationToken stopped)
    {
        var target = deliveries.Definition.Push!;
        var bodies = new PushBodies(deliveries.Definition.Format, options.Cluster, inBatches: target.Max > 1);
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
                    _ = requests.RemoveAll(static request => request.IsCompletedSuccessfully);
                    requests.Add(Task.Run(() => SendAsync(connection, delivery), CancellationToken.None));
                }
            }
        }
        finally
        {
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
                connections.Return(connection, works: outcome is not (null or DeliveryOutcome.Failed { Status: null }));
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
