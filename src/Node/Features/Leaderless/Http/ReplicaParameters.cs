using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>Parses the parameters that only tables without a leader have.</summary>
internal static class ReplicaParameters
{
    /// <summary>Reads the row's TTL: 0 for no expiry, and null if not specified.</summary>
    /// <returns>The validation error; null if it is valid.</returns>
    public static Problem? ReadTtl(Call call, out long? milliseconds)
    {
        var ttl = call.Query.Take("ttl");
        milliseconds = ttl is null ? null : RowTtl.Read(ttl);
        return ttl is null || milliseconds is not null
            ? null
            : Problem.Malformed("ttl", $"ttl must be {RowTtl.Form}, not '{ttl}'");
    }

    /// <summary>Rejects a put that names a lease; null when it names none.</summary>
    public static Problem? RejectLease(Call call) =>
        call.Query.Take("lease") is null
            ? null
            : Problem.Malformed(
                "lease",
                "lease applies only to tables with a leader; to make a row of a leaderless table expire, use ttl, as "
                    + "in ttl=30m"
            );

    /// <summary>
    /// Rejects the copy of a write whose first attempt is still open. As a retry, it could make an attempt fail that is
    /// only slow.
    /// </summary>
    public static Problem? RejectHedge(Call call) =>
        call.Request.Headers[HeaderNames.IdempotencyRepeat] is [{ } text]
        && text.Split(';', StringSplitOptions.TrimEntries).Contains("hedge", StringComparer.OrdinalIgnoreCase)
            ? Problem.Malformed(HeaderNames.IdempotencyRepeat, "a write to a leaderless table can't be hedged")
            : null;

    /// <summary>What the client reports about earlier attempts; null if it reports nothing.</summary>
    public static RetryInfo? RetryInfoOf(Call call) =>
        (string?)call.Request.Headers[HeaderNames.IdempotencyRepeat] is { } text ? RetryInfo.Parse(text) : null;

    /// <summary>
    /// Reads the parameter <c>n</c>: the number of replicas that the client expects the table to have. An invalid value
    /// gives 0, which matches no table.
    /// </summary>
    public static int? TakeN(Call call) => call.Query.Take("n") is { } n ? ReplicaOptionParser.CountOf(n) ?? 0 : null;
}
