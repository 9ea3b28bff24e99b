using System.Collections.Immutable;

namespace RaftCluster.Client;

/// <summary>How a lock is acquired and held.</summary>
public sealed record LockOptions
{
    /// <summary>
    /// How long the lock outlives its holder's last keep-alive; keep-alives are sent at a third of it. Default: 10
    /// seconds.
    /// </summary>
    public TimeSpan TimeToLive { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long to wait in the lock's first-come, first-served queue. Null means indefinitely for
    /// <see cref="LockClient.AcquireAsync"/>, and no wait for <see cref="LockClient.TryAcquireAsync"/>. After half an
    /// hour a waiter moves to the end of the queue.
    /// </summary>
    public TimeSpan? Wait { get; init; }

    /// <summary>
    /// The owner's name; null generates a unique one. The cluster treats equal names as one holder, so two handles with
    /// the same name hold the lock together.
    /// </summary>
    public string? Owner { get; init; }

    /// <summary>
    /// The rows that can be written only with the lock's fence. They are guarded from the first grant until the guard
    /// is dropped (<see cref="LockRelease.DropGuard"/>), even while the lock is free. All must be in one table.
    /// </summary>
    public ImmutableArray<LockGuard> Guard { get; init; } = [];

    /// <summary>
    /// The timeout in addition to <see cref="Wait"/>; null uses <see cref="RaftClusterOptions.Patience"/>.
    /// </summary>
    public TimeSpan? Patience { get; init; }
}

/// <summary>Rows that only a lock's holder may write.</summary>
/// <param name="Table">Their table.</param>
/// <param name="Prefix">The key prefix.</param>
public sealed record LockGuard(string Table, string Prefix)
{
    /// <summary>Creates a guard for rows of <c>kv</c>.</summary>
    /// <param name="prefix">The key prefix.</param>
    public static LockGuard Kv(string prefix) => new("kv", prefix);
}

/// <summary>Selects the holder or waiter to release.</summary>
public sealed record LockRelease
{
    /// <summary>Releases this owner, whether it holds the lock or waits for it.</summary>
    public string? Owner { get; init; }

    /// <summary>Releases the grant with this fence number.</summary>
    public long? Fence { get; init; }

    /// <summary>Releases the current holder, whoever it is.</summary>
    public bool Force { get; init; }

    /// <summary>Also drops the guard, so that its rows can be written without a fence.</summary>
    public bool DropGuard { get; init; }

    /// <summary>
    /// The timeout of the call, including retries; null uses <see cref="RaftClusterOptions.Patience"/>.
    /// </summary>
    public TimeSpan? Patience { get; init; }
}

/// <summary>The status of a lock.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Owner">The current holder; null if the lock is free.</param>
/// <param name="Fence">The number of the holder's grant; without a holder, of the last one.</param>
/// <param name="Lease">The holder's lease.</param>
/// <param name="Since">When the holder acquired the lock.</param>
/// <param name="Guard">The rows it guards.</param>
/// <param name="Waiters">The waiters, in queue order.</param>
public sealed record LockStatus(
    string Name,
    string? Owner,
    long Fence,
    long? Lease,
    DateTimeOffset? Since,
    IReadOnlyList<LockGuard> Guard,
    IReadOnlyList<LockWaiter> Waiters
);

/// <summary>A lock in a list.</summary>
/// <param name="Name">Its name.</param>
/// <param name="Owner">The current holder; null if the lock is free.</param>
/// <param name="Fence">The number of the holder's grant; without a holder, of the last one.</param>
/// <param name="Lease">The holder's lease.</param>
/// <param name="Since">When the holder acquired the lock.</param>
/// <param name="Guard">The rows it guards.</param>
/// <param name="Waiting">The number of waiters.</param>
public sealed record ListedLock(
    string Name,
    string? Owner,
    long Fence,
    long? Lease,
    DateTimeOffset? Since,
    IReadOnlyList<LockGuard> Guard,
    int Waiting
);

/// <summary>An owner that is waiting for a lock.</summary>
/// <param name="Owner">The owner's name.</param>
/// <param name="Lease">The lease that keeps its position in the queue.</param>
/// <param name="Since">When it started waiting.</param>
public sealed record LockWaiter(string Owner, long? Lease, DateTimeOffset? Since);

/// <summary>The result of trying to acquire a lock.</summary>
public abstract record LockResult
{
    private LockResult() { }

    /// <summary>The lock was acquired. Dispose of the handle to release it.</summary>
    /// <param name="Handle">The handle of the lock.</param>
    public sealed record Acquired(LockHandle Handle) : LockResult;

    /// <summary>Another owner holds the lock, and the wait has timed out.</summary>
    /// <param name="Owner">The current holder.</param>
    /// <param name="Fence">The number of its grant.</param>
    /// <param name="Since">When the holder acquired the lock.</param>
    public sealed record Held(string? Owner, long? Fence, DateTimeOffset? Since) : LockResult
    {
        /// <summary>Names the holder, as the words that follow "held" in a message.</summary>
        internal string By =>
            (EscapedOwner, Since) switch
            {
                (null, _) => " by another owner",
                (var owner, null) => $" by '{owner}'",
                (var owner, { } since) => $" by '{owner}' since {since:yyyy-MM-dd'T'HH:mm:ss'Z'}",
            };

        /// <summary>
        /// The owner with control characters escaped. Another client chose this text, and it must not be able to
        /// control a terminal or forge log lines.
        /// </summary>
        private string? EscapedOwner =>
            Owner is null
                ? null
                : string.Concat(
                    Owner.Select(letter => char.IsControl(letter) ? $"\\u{(int)letter:x4}" : letter.ToString())
                );
    }
}
