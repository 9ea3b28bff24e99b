namespace RaftCluster.Client;

/// <summary>How a worker takes events.</summary>
public sealed record TakeOptions
{
    /// <summary>The worker's name; null for the machine's name and the process's id.</summary>
    public string? Worker { get; init; }

    /// <summary>
    /// The maximum number of events that it takes at once, up to 1,000. A loop over single events takes only as many as
    /// it finishes in about a second, so that other workers get their share of slow jobs.
    /// </summary>
    public int Most { get; init; } = 100;

    /// <summary>How long the loop waits for an unreachable cluster before it throws.</summary>
    public TimeSpan Patience { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>Called for each event whose row can't be deserialized as the loop's type.</summary>
    public Action<SubscriptionEvent, Exception>? OnUnreadable { get; init; }
}
