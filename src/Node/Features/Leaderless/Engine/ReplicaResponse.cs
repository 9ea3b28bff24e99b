namespace RaftCluster.Node.Features.Leaderless;

internal enum ReplicaResponseKind : byte
{
    /// <summary>The request is rejected. The record holds the reason, as a <see cref="ReplicaRejection"/>.</summary>
    Rejected = 0,

    /// <summary>
    /// The replica's record has the hash that the request carried, so it is not sent. To a request that asks whether
    /// the replica is ready, it means yes.
    /// </summary>
    Same = 1,

    /// <summary>The payload follows. For a read, it is empty if the replica lacks the row.</summary>
    Record = 2,

    /// <summary>The write is on the replica's disk.</summary>
    Stored = 3,
}

internal enum ReplicaRejection : byte
{
    /// <summary>
    /// The replica is not ready: it has yet to finish comparisons with other replicas, or the table has continued
    /// without its disk or the sender's (<c>--accept-loss</c>).
    /// </summary>
    NotYet = 1,

    TableDropped = 2,

    /// <summary>The replica's disk is below its reserve.</summary>
    DiskLow = 3,

    /// <summary>
    /// The record may be older than a tombstone that was removed, so storing it could bring a deleted row back.
    /// </summary>
    Outdated = 4,

    /// <summary>The response frame is full, so the request must be sent again.</summary>
    FrameFull = 5,

    /// <summary>The read belongs to an attempt of a write that its client has since retried.</summary>
    Superseded = 6,
}

/// <summary>A replica's response to a <see cref="ReplicaRequest"/>.</summary>
internal readonly record struct ReplicaResponse(ReplicaResponseKind Kind, ReadOnlyMemory<byte> Record)
{
    public bool IsAccepted => Kind != ReplicaResponseKind.Rejected;

    /// <summary>How far reads can trust the replica's rows of the table, as of just before it read them.</summary>
    public Completeness Completeness { get; init; }

    /// <summary>
    /// The id of the responding replica, which changes when it loses its rows. The requester checks it for a placed
    /// table, whose partitions are assigned to replicas by id. For other tables it may be 0.
    /// </summary>
    public ulong Disk { get; init; }

    /// <summary>The response that the replica has the same as the sender.</summary>
    public static ReplicaResponse Same { get; } = new(ReplicaResponseKind.Same, default);

    public bool IsRejected(ReplicaRejection reason) =>
        Kind == ReplicaResponseKind.Rejected && Record.Span is [var code] && code == (byte)reason;

    public static ReplicaResponse Reject(ReplicaRejection reason) =>
        new(ReplicaResponseKind.Rejected, new[] { (byte)reason });

    public static ReplicaResponse WithRecord(ReadOnlyMemory<byte> record) => new(ReplicaResponseKind.Record, record);

    public static ReplicaResponse Stored { get; } = new(ReplicaResponseKind.Stored, default);
}
