namespace RaftCluster.Client;

/// <summary>
/// Handles the events of a subscription in a .NET host. Each event gets a handler from a dependency injection scope of
/// its own.
/// </summary>
public interface ISubscriptionHandler<T>
{
    /// <summary>Handles one event. The event is done if this returns, and is redelivered if this throws.</summary>
    /// <param name="taken">The event.</param>
    /// <param name="cancellationToken">Is cancelled when the host stops or the claim is lost.</param>
    Task HandleAsync(TakenEvent<T> taken, CancellationToken cancellationToken);
}

/// <summary>How a host runs the handlers of a subscription.</summary>
public sealed record SubscriptionWorkerOptions
{
    /// <summary>
    /// The maximum number of events that this process handles concurrently. Events of one key are never handled
    /// concurrently.
    /// </summary>
    public int Concurrency { get; init; } = 1;

    /// <summary>
    /// A definition that the worker stores when it starts; null if the subscription is defined elsewhere.
    /// </summary>
    public SubscriptionDefinition? Definition { get; init; }

    /// <summary>The name under which the client was registered; null for the default client.</summary>
    public string? Client { get; init; }

    /// <summary>The options with which the worker claims events from the cluster.</summary>
    public TakeOptions Take { get; init; } = new();
}
