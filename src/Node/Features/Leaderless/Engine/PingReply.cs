namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// A replica's response to <see cref="ReplicaRequestKind.Ping"/>. Its payload (the response's <c>Record</c>) is
/// <c>time:i64</c>, followed by the byte 1 if the replica has undelivered rows.
/// </summary>
/// <param name="Time">
/// Its clock, in microseconds since 1970. Sweeps and backups expire rows by the slowest clock.
/// </param>
/// <param name="HasUndeliveredRows">
/// Whether it is a learner with rows that a majority of the voters may still lack. Its removal waits while it has.
/// </param>
internal readonly record struct PingReply(long Time, bool HasUndeliveredRows)
{
    public static PingReply Of(ReplicaResponse response) =>
        new(BitConverter.ToInt64(response.Record.Span), response.Record.Span[sizeof(long)..] is [1, ..]);

    public ReplicaResponse ToResponse() =>
        ReplicaResponse.WithRecord(
            HasUndeliveredRows ? [.. BitConverter.GetBytes(Time), 1] : BitConverter.GetBytes(Time)
        );
}
