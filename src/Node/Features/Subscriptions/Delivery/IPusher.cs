using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Subscriptions;

/// <summary>Sends events to the webhooks of subscriptions. A push is one HTTP request to such a receiver.</summary>
internal interface IPusher
{
    /// <summary>Why this node would not call a receiver; null when it is allowed.</summary>
    string? ValidateTarget(PushTarget target);

    /// <summary>Sends the events of one subscription, on the node that leads.</summary>
    /// <param name="stopped">Cancelled when the leadership ends, or the definition or the secret changes.</param>
    Task PushAsync(IDeliveries deliveries, CancellationToken stopped);
}

/// <summary>A subscription as its pusher sees it. Safe from any thread.</summary>
internal interface IDeliveries
{
    string Name { get; }

    SubscriptionDefinition Definition { get; }

    PushSecrets Secrets { get; }

    /// <summary>Whether Debezium's envelope adds the key to a table's rows.</summary>
    bool HasKeyColumn { get; }

    /// <summary>Waits until <see cref="TryNext"/> may have events.</summary>
    /// <returns>False when the wait was cancelled, or pushing has ended.</returns>
    ValueTask<bool> WaitForNextAsync(CancellationToken cancellation);

    /// <summary>Claims the events of one request; null for none. After a failure, an event is sent alone.</summary>
    Delivery? TryNext();

    /// <summary>Reports the outcome of a request. Until then, no later event of its keys is handed out.</summary>
    void Report(Delivery delivery, DeliveryOutcome outcome);
}

/// <summary>
/// The events of one worker's claim or one request. Their memory stays reserved until it is disposed.
/// </summary>
internal sealed record Delivery(long Claim, IReadOnlyList<DeliveredEvent> Events, Reservation Memory) : IDisposable
{
    /// <summary>The length of its events.</summary>
    public long Bytes => Events.Sum(static one => (long)one.Json.Length);

    public void Dispose() => Memory.Dispose();
}

/// <summary>An event that is being delivered.</summary>
/// <param name="Id">Its id, the same at every attempt.</param>
/// <param name="Op">insert, update, delete or snapshot.</param>
/// <param name="Attempt">Which attempt this is, from 1.</param>
/// <param name="Json">The complete event, as a worker sees it.</param>
internal sealed record DeliveredEvent(
    string Id,
    long Revision,
    DateTimeOffset At,
    string Op,
    string Table,
    ReadOnlyMemory<byte> Key,
    int Attempt,
    ReadOnlyMemory<byte> Json
);

internal abstract record DeliveryOutcome
{
    private DeliveryOutcome() { }

    /// <summary>The receiver accepted all its events.</summary>
    public sealed record Delivered : DeliveryOutcome;

    /// <summary>The attempt failed. Without <paramref name="RetryAfter"/> the schedule times the next.</summary>
    public sealed record Failed(string Why, TimeSpan? RetryAfter = null) : DeliveryOutcome
    {
        /// <summary>The status of the response; null when there was none.</summary>
        public int? Status { get; init; }

        /// <summary>Whether the receiver asks for fewer requests, without rejecting the events themselves.</summary>
        public bool IsRateLimit => Status == 429 || (Status is 502 or 503 or 504 && RetryAfter is not null);

        /// <summary>Whether the receiver seems to have too many requests.</summary>
        public bool IsOverload => Status is 502 or 503 or 504 && RetryAfter is null;
    }

    /// <summary>The receiver wants no more: the subscription pauses, and the attempt does not count.</summary>
    public sealed record Gone(string Why) : DeliveryOutcome;
}
