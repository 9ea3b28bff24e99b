using System.Collections.Immutable;

namespace RaftCluster.Client;

/// <summary>Options for a single read.</summary>
public sealed record ReadOptions
{
    /// <summary>
    /// How fresh the result must be; null uses the client's <see cref="RaftClusterOptions.Consistency"/>.
    /// </summary>
    public Consistency? Consistency { get; init; }

    /// <summary>
    /// Whether to use the table's default instead of the client's when <see cref="Consistency"/> is null. The default
    /// is <c>r</c> for a table without a leader, and a linearizable read for any other table.
    /// </summary>
    public bool UseTableConsistency { get; init; }

    /// <summary>With <see cref="Client.Consistency.Bounded"/>: how far behind the leader the response may be.</summary>
    public TimeSpan? MaxStaleness { get; init; }

    /// <summary>The past revision to read at; null reads the current rows.</summary>
    public long? Revision { get; init; }

    /// <summary>
    /// The timeout of the call, including retries; null uses <see cref="RaftClusterOptions.Patience"/>.
    /// </summary>
    public TimeSpan? Patience { get; init; }

    /// <summary>
    /// For a table without a leader: the number of replicas that must respond; null uses the table's setting.
    /// </summary>
    public Quorum? R { get; init; }

    /// <summary>
    /// For a table without a leader: whether fewer replicas suffice when the others are unreachable; null uses the
    /// table's setting.
    /// </summary>
    public bool? Sloppy { get; init; }

    /// <summary>The session that the read belongs to; null for the client's own.</summary>
    public ClientSession? Session { get; init; }

    /// <summary>
    /// Whether a node that can't reach the requested level in time rejects the read. Otherwise it asks the leader, or
    /// returns what the reachable replicas of a table without a leader have.
    /// </summary>
    public bool NoFallback { get; init; }

    /// <summary>
    /// Is called for each response that reflects less than the requested consistency. Its argument says what the
    /// response does reflect: <c>some-replicas</c> or <c>this-site</c>.
    /// </summary>
    public Action<string>? OnPartial { get; init; }

    internal static ReadOptions Default { get; } = new();
}

/// <summary>Options for a single write.</summary>
public sealed record WriteOptions
{
    /// <summary>The condition that must hold for the write to be applied.</summary>
    public Precondition When { get; init; }

    /// <summary>
    /// Whether a rejected write throws an exception; null uses <see cref="RaftClusterOptions.ThrowOnRefusal"/>.
    /// </summary>
    public bool? ThrowOnRefusal { get; init; }

    /// <summary>How durable the write must be before it is acknowledged.</summary>
    public Durability Durability { get; init; }

    /// <summary>The value's media type; null for none (the node then stores <c>application/octet-stream</c>).</summary>
    public string? ContentType { get; init; }

    /// <summary>
    /// The time after which the row expires; null for never. Applies to a put, and to an addition that creates its row.
    /// It can't be combined with <see cref="Lease"/>.
    /// </summary>
    /// <remarks>
    /// In a table without a leader it also applies to a patch. There, null means the table's default, and
    /// <see cref="Timeout.InfiniteTimeSpan"/> means never.
    /// </remarks>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>
    /// The lease to attach the row to, so that the row is deleted when the lease ends; null for none. Applies only to a
    /// put.
    /// </summary>
    public long? Lease { get; init; }

    /// <summary>The write is applied only if each of these fences is still the current grant of its lock.</summary>
    public ImmutableArray<Fence> Fences { get; init; } = [];

    /// <summary>The idempotency key to send, which makes the write safe to retry.</summary>
    public Idempotency Idempotency { get; init; }

    /// <summary>
    /// The timeout of the call, including retries; null uses <see cref="RaftClusterOptions.Patience"/>.
    /// </summary>
    public TimeSpan? Patience { get; init; }

    /// <summary>
    /// For a table without a leader: the number of replicas that must have the write on disk; null uses the table's
    /// setting.
    /// </summary>
    public Quorum? W { get; init; }

    /// <summary>
    /// For a table without a leader: whether fewer replicas suffice when the others are unreachable; null uses the
    /// table's setting.
    /// </summary>
    public bool? Sloppy { get; init; }

    /// <summary>
    /// In a table that records conflicts: the context of the versions that the write replaces, as
    /// <see cref="Row.Context"/>; null for none.
    /// </summary>
    /// <remarks>In a merged table without a leader a put then changes only what differs from that read.</remarks>
    public string? Resolve { get; init; }

    /// <summary>
    /// The time since the start of an earlier call that may have made this same write; null if there was none. This
    /// call does nothing, and its outcome is unknown, if the outcome under its idempotency key may have been evicted
    /// since. In a table without a leader, the same holds if another write may have followed that call.
    /// </summary>
    public TimeSpan? RepeatsAfter { get; init; }

    /// <summary>
    /// For a put: whether the row comes from an export. It may then have up to 5 MiB, and a past revision as its key in
    /// a table that makes such keys.
    /// </summary>
    public bool IsImport { get; init; }

    /// <summary>The session that the write belongs to; null for the client's own.</summary>
    public ClientSession? Session { get; init; }

    internal static WriteOptions Default { get; } = new();

    /// <summary>For a call that needs the write's result, which the durability leader does not wait for.</summary>
    internal WriteOptions AtLeastQuorum() =>
        Durability is Durability.Leader ? this with { Durability = Durability.Quorum } : this;
}
