using System.Text.Json.Serialization;

namespace RaftCluster.Client;

/// <summary>
/// Defines which changes a subscription delivers, and how. Properties that are null get the cluster's defaults.
/// </summary>
public sealed record SubscriptionDefinition
{
    /// <summary>The rows' table; null for <c>kv</c> and all tables with a leader.</summary>
    public string? Table { get; init; }

    /// <summary>The key prefix.</summary>
    public string? Prefix { get; init; }

    /// <summary>The kinds of changes; null for inserts, updates and deletes.</summary>
    public IReadOnlyList<ChangeKind>? On { get; init; }

    /// <summary>
    /// Conditions on the row, as <c>status:eq:paid</c> or <see cref="Filter.ToString"/>. They need <see cref="Table"/>.
    /// </summary>
    public IReadOnlyList<string>? Where { get; init; }

    /// <summary>An update is delivered only if it changes one of these columns. Requires <see cref="Table"/>.</summary>
    public IReadOnlyList<string>? Changed { get; init; }

    /// <summary>The ordering guarantee between events.</summary>
    public SubscriptionOrder? Order { get; init; }

    /// <summary>The column whose value orders the events, in place of the row's key.</summary>
    public string? By { get; init; }

    /// <summary>For shared tables: whether it also delivers the changes that other sites have made.</summary>
    public SubscriptionOrigin? Origin { get; init; }

    /// <summary>The first revision of a new subscription: 0 for all rows first, null for the next change.</summary>
    public long? From { get; init; }

    /// <summary>
    /// The token that owns the subscription, which an administrator may set. Null keeps the creator or the current
    /// owner.
    /// </summary>
    public string? Owner { get; init; }

    /// <summary>How long compaction keeps the revisions that the subscription has not delivered yet.</summary>
    public TimeSpan? Hold { get; init; }

    /// <summary>How long a worker's claim lasts unless the worker extends it.</summary>
    public TimeSpan? ClaimFor { get; init; }

    /// <summary>The delays between the delivery attempts of an event.</summary>
    public IReadOnlyList<TimeSpan>? Retries { get; init; }

    /// <summary>What happens after an event's last attempt.</summary>
    public SubscriptionFailure? OnFailure { get; init; }

    /// <summary>The format of a webhook's events.</summary>
    public WebhookFormat? Format { get; init; }

    /// <summary>With <see cref="WebhookFormat.Debezium"/>: whether a table's rows get their key as a column.</summary>
    public bool? KeyColumn { get; init; }

    /// <summary>The webhook that gets the events; null when workers take them.</summary>
    public Webhook? Push { get; init; }
}

/// <summary>The receiver of a subscription's events.</summary>
/// <param name="Url">Its address, which the nodes' option <c>--webhook-allow</c> must allow.</param>
public sealed record Webhook(Uri Url)
{
    /// <summary>
    /// The headers to send with each request. Responses show null for each value, and sending null keeps the stored
    /// value.
    /// </summary>
    public IReadOnlyDictionary<string, string?>? Headers { get; init; }

    /// <summary>The signing secret, <c>whsec_</c> and base64; null to keep the stored one or generate one.</summary>
    public string? Secret { get; init; }

    /// <summary>How long a request may take.</summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>The maximum number of concurrent requests.</summary>
    public int? Concurrency { get; init; }

    /// <summary>The maximum number of events in a request. Above 1, each request contains a list of events.</summary>
    public int? Most { get; init; }

    /// <summary>Returns only the address, so that the secret is never logged.</summary>
    public override string ToString() => Url.ToString();
}

/// <summary>The ordering guarantee of a subscription's events.</summary>
public enum SubscriptionOrder
{
    /// <summary>Events of the same key are delivered in order.</summary>
    Key,

    /// <summary>All events are delivered in order.</summary>
    Total,
}

/// <summary>Which changes of shared tables a subscription sees.</summary>
public enum SubscriptionOrigin
{
    /// <summary>Only changes that originated at the local site.</summary>
    Own,

    /// <summary>Changes from all sites.</summary>
    Any,
}

/// <summary>What happens after the last attempt of an event.</summary>
public enum SubscriptionFailure
{
    /// <summary>The event becomes a dead letter, and delivery for its key continues.</summary>
    Dead,

    /// <summary>Delivery for the event's key stops until an operator intervenes.</summary>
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
