using System.Collections.Immutable;

namespace RaftCluster.Client;

/// <summary>How one read is to be answered.</summary>
public sealed record ReadOptions
{
    /// <summary>How fresh it must be; null for the client's <see cref="RaftClusterOptions.Consistency"/>.</summary>
    public Consistency? Consistency { get; init; }

    /// <summary>
    /// Whether, without <see cref="Consistency"/>, the table decides instead of the client: a table without a leader by
    /// its <c>r</c>, and any other one for a linearizable read.
    /// </summary>
    public bool UseTableConsistency { get; init; }

    /// <summary>With <see cref="Client.Consistency.Bounded"/>: how far behind the leader the answer may be.</summary>
    public TimeSpan? MaxStaleness { get; init; }

    /// <summary>Reads the rows as they were at this revision; null for now.</summary>
    public long? Revision { get; init; }

    /// <summary>How long to try; null for the client's <see cref="RaftClusterOptions.Patience"/>.</summary>
    public TimeSpan? Patience { get; init; }

    /// <summary>In a table without a leader: how many copies must answer; null for what the table says.</summary>
    public Quorum? R { get; init; }

    /// <summary>In a table without a leader: whether fewer copies are enough when the others are out of reach; null for what the table says.</summary>
    public bool? Sloppy { get; init; }

    internal static ReadOptions Default { get; } = new();
}

/// <summary>How one write is to be made.</summary>
public sealed record WriteOptions
{
    /// <summary>What must hold for the write to happen.</summary>
    public Precondition When { get; init; }

    /// <summary>Whether a refusal is an exception; null for <see cref="RaftClusterOptions.ThrowOnRefusal"/>.</summary>
    public bool? ThrowOnRefusal { get; init; }

    /// <summary>When it counts as done.</summary>
    public Durability Durability { get; init; }

    /// <summary>The value's media type; null for none (the node then stores <c>application/octet-stream</c>).</summary>
    public string? ContentType { get; init; }

    /// <summary>The row goes away when this time is over; null for never. Excludes <see cref="Lease"/>; for a put alone.</summary>
    /// <remarks>
    /// In a table without a leader a patch takes it too, null means the table's default, and
    /// <see cref="Timeout.InfiniteTimeSpan"/> never.
    /// </remarks>
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>The row goes away with this lease; null for none. For a put alone.</summary>
    public long? Lease { get; init; }

    /// <summary>The write happens only while all these grants of locks are the current ones.</summary>
    public ImmutableArray<Fence> Fences { get; init; } = [];

    /// <summary>Under which key it is sent, so that it may be sent again.</summary>
    public Idempotency Idempotency { get; init; }

    /// <summary>How long to try; null for the client's <see cref="RaftClusterOptions.Patience"/>.</summary>
    public TimeSpan? Patience { get; init; }

    /// <summary>In a table without a leader: how many disks must have the write; null for what the table says.</summary>
    public Quorum? W { get; init; }

    /// <summary>In a table without a leader: whether fewer copies are enough when the others are out of reach; null for what the table says.</summary>
    public bool? Sloppy { get; init; }

    /// <summary>In a table that records conflicts: the context of the versions that the write replaces, as <see cref="Row.Context"/>; null for none.</summary>
    /// <remarks>In a merged table without a leader a put then changes only what differs from that read.</remarks>
    public string? Resolve { get; init; }

    /// <summary>
    /// In a table without a leader: how long ago an earlier call began that may have made this very write; null for
    /// none. If another write may have followed that call, this one does nothing, and its outcome is unknown.
    /// </summary>
    public TimeSpan? RepeatsAfter { get; init; }

    /// <summary>
    /// For a put: whether the row comes from an export. It may then have up to 5 MiB, and a past revision as its key in
    /// a table that makes such keys. Nodes before 0.4.0 reject that.
    /// </summary>
    public bool IsImport { get; init; }

    internal static WriteOptions Default { get; } = new();
}
