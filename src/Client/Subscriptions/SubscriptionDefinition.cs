using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>Which changes a subscription delivers, and how. What is null gets the cluster's default.</summary>
public sealed record SubscriptionDefinition
{
    /// <summary>The rows' table; null for <c>kv</c> and all tables with a leader.</summary>
    public string? Table { get; init; }

    /// <summary>What the keys begin with.</summary>
    public string? Prefix { get; init; }

    /// <summary>The kinds of changes; null for inserts, updates and deletes.</summary>
    public IReadOnlyList<ChangeKind>? On { get; init; }

    /// <summary>Conditions on the row, as <c>status:eq:paid</c>. They need <see cref="Table"/>.</summary>
    public IReadOnlyList<string>? Where { get; init; }

    /// <summary>Columns of which an update must change one. They need <see cref="Table"/>.</summary>
    public IReadOnlyList<string>? Changed { get; init; }

    /// <summary>Which events wait for each other.</summary>
    public SubscriptionOrder? Order { get; init; }

    /// <summary>The column whose value orders the events, in place of the row's key.</summary>
    public string? By { get; init; }

    /// <summary>Which changes of shared tables it sees.</summary>
    public SubscriptionOrigin? Origin { get; init; }

    /// <summary>The first revision of a new subscription: 0 for all rows first, null for the next change.</summary>
    public long? From { get; init; }

    /// <summary>
    /// The token that is to own it, which an administrator may state; null for its maker or its owner.
    /// </summary>
    public string? Owner { get; init; }

    /// <summary>How long the cluster holds history for it.</summary>
    public TimeSpan? Hold { get; init; }

    /// <summary>How long a worker's claim lasts unless the worker extends it.</summary>
    public TimeSpan? ClaimFor { get; init; }

    /// <summary>The pauses between the attempts of an event.</summary>
    public IReadOnlyList<TimeSpan>? Retries { get; init; }

    /// <summary>What happens after an event's last attempt.</summary>
    public SubscriptionFailure? OnFailure { get; init; }

    /// <summary>The format of a webhook's events.</summary>
    public WebhookFormat? Format { get; init; }

    /// <summary>The webhook that gets the events; null when workers take them.</summary>
    public Webhook? Push { get; init; }
}

/// <summary>The receiver of a subscription's events.</summary>
/// <param name="Url">Its address, which the nodes' option <c>--webhook-allow</c> must allow.</param>
public sealed record Webhook(Uri Url)
{
    /// <summary>Headers of each request. Answers have null for each value, and null keeps the stored value.</summary>
    public IReadOnlyDictionary<string, string?>? Headers { get; init; }

    /// <summary>The signing secret, <c>whsec_</c> and base64; null to keep the stored one or have one drawn.</summary>
    public string? Secret { get; init; }

    /// <summary>How long a request may take.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>The most requests at once.</summary>
    public int? Concurrency { get; init; }

    /// <summary>The most events in a request. Above 1, each request has a list of events.</summary>
    public int? Most { get; init; }

    /// <summary>The address alone, so that no log gets the secret.</summary>
    public override string ToString() => Url.ToString();
}

/// <summary>Which events of a subscription wait for each other.</summary>
public enum SubscriptionOrder
{
    /// <summary>Those of one key.</summary>
    Key,

    /// <summary>All of them.</summary>
    Total,
}

/// <summary>Which changes of shared tables a subscription sees.</summary>
public enum SubscriptionOrigin
{
    /// <summary>Those that began at its own site.</summary>
    Own,

    /// <summary>Those of all sites.</summary>
    Any,
}

/// <summary>What happens after the last attempt of an event.</summary>
public enum SubscriptionFailure
{
    /// <summary>It becomes a dead letter, and its key goes on.</summary>
    Dead,

    /// <summary>Its key waits for an operator.</summary>
    Stop,
}

/// <summary>The format of a webhook's events.</summary>
public enum WebhookFormat
{
    /// <summary>The event as workers get it, wrapped as Standard Webhooks suggests.</summary>
    Json,

    /// <summary>CloudEvents 1.0.</summary>
    [JsonStringEnumMemberName("cloudevents")]
    CloudEvents,

    /// <summary>Debezium's envelope.</summary>
    Debezium,
}
