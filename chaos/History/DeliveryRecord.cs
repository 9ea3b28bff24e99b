namespace RaftCluster.Chaos.History;

/// <summary>One event of a subscription, as a worker or a receiver had it. Times are those of the journal.</summary>
internal sealed record DeliveryRecord : HistoryRecord
{
    /// <summary>The subscription.</summary>
    public required string Subscription { get; init; }

    /// <summary>The event's id.</summary>
    public required string Id { get; init; }

    /// <summary>The row's key.</summary>
    public required string Key { get; init; }

    /// <summary>The change's revision.</summary>
    public required long Revision { get; init; }

    /// <summary>The revision of its key's event just ahead of it in the same request; null for none.</summary>
    public long? Follows { get; init; }

    /// <summary>When it arrived.</summary>
    public required long Begin { get; init; }

    /// <summary>
    /// When the worker or receiver started to report the outcome to the cluster, or abandoned the event.
    /// </summary>
    public required long End { get; init; }

    /// <summary>Until when a worker's claim lasts at least; null for a push.</summary>
    public long? ClaimedUntil { get; init; }

    /// <summary>Whether the worker or receiver processed the event, and tried to report that.</summary>
    public required bool Done { get; init; }
}

/// <summary>A subscription's progress, as the cluster reported it.</summary>
internal sealed record ProgressRecord : HistoryRecord
{
    /// <summary>The subscription.</summary>
    public required string Subscription { get; init; }

    /// <summary>When the response arrived. Only one client polls, so the responses are in order.</summary>
    public required long At { get; init; }

    /// <summary>The oldest revision that is not finished.</summary>
    public required long Next { get; init; }

    /// <summary>Whether it has lost history.</summary>
    public bool Lost { get; init; }

    /// <summary>The revision up to which it was given time to catch up; null while the writes continue.</summary>
    public long? Awaited { get; init; }
}
