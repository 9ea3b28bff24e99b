using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>An event that this worker holds. No other worker gets an event of its key meanwhile.</summary>
public class TakenEvent
{
    private readonly Claim _claim;
    private readonly SubscriptionEvent _event;

    internal TakenEvent(Claim claim, SubscriptionEvent taken)
    {
        _claim = claim;
        _event = taken;
    }

    /// <summary>
    /// The event's id. It is the same on every attempt, so use it to detect duplicates, or as a write's idempotency
    /// key.
    /// </summary>
    public string Id => _event.Id;

    /// <summary>The change's revision.</summary>
    public long Revision => _event.Revision;

    /// <summary>When the leader accepted the change.</summary>
    public DateTimeOffset At => _event.At;

    /// <summary>Which attempt this is, from 1.</summary>
    public int Attempt => _event.Attempt;

    /// <summary>What was done to the row, with the row before and after.</summary>
    public Change Change => _event.Change;

    /// <summary>The row's key.</summary>
    public string Key => Change.Key;

    /// <summary>Cancelled when the claim has expired, so that another worker may have the event.</summary>
    public CancellationToken Lost => _claim.Lost;

    /// <summary>Marks this attempt as failed. The event is redelivered, or becomes a dead letter.</summary>
    /// <param name="after">The delay before the next attempt; null uses the subscription's schedule.</param>
    /// <param name="why">The cause, which the status and the dead letter show.</param>
    public void Again(TimeSpan? after = null, string? why = null)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(after ?? TimeSpan.Zero, TimeSpan.Zero, nameof(after));
        _claim.Fail(Id, after, why);
    }

    /// <summary>Settles the event as done now, and not with its batch. Call it before you leave the loop.</summary>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <returns>Whether the cluster confirmed it. If not, the event may be redelivered.</returns>
    public Task<bool> DoneAsync(CancellationToken cancellationToken = default)
    {
        _claim.Finish(Id);
        return _claim.SettleAsync(cancellationToken);
    }
}

/// <summary>An event that this worker holds, with its row read as <typeparamref name="T"/>.</summary>
public sealed class TakenEvent<T> : TakenEvent
{
    private readonly JsonTypeInfo<T> _type;

    internal TakenEvent(Claim claim, SubscriptionEvent taken, JsonTypeInfo<T> type)
        : base(claim, taken)
    {
        var row = Change.After ?? Change.Before ?? throw new FormatException("The event has no row.");
        _type = type;
        Value = row.As(type);
    }

    /// <summary>The row after the change; for a delete, the row before it.</summary>
    public T Value { get; }

    /// <summary>The row before the change, read at each call; the default for a new row.</summary>
    /// <exception cref="System.Text.Json.JsonException">The value is not valid JSON for the type.</exception>
    public T? Before => Change.Before is { } row ? row.As(_type) : default;
}
