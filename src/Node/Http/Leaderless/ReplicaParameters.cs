using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Replication.Leaderless;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary>
/// Parses the headers and parameters that only tables without a leader have: the quorums for writes (<c>W</c>) and
/// reads (<c>R</c>), whether fewer replicas will do when others are down (<c>Sloppy</c>), and which concurrent versions
/// a write replaces (<c>Resolve</c>).
/// </summary>
internal static class ReplicaParameters
{
    /// <summary>Parses one option into <paramref name="options"/>.</summary>
    /// <returns>The validation error; null if it is valid.</returns>
    public static Problem? Set(ReplicaOptions options, RequestOption option, string name, string value)
    {
        switch (option)
        {
            case RequestOption.Resolve:
                options.Resolve = value;
                return null;
            case RequestOption.Sloppy:
                // A parameter without a value, as in ?sloppy, means true.
                options.Sloppy = value is "true" or "";
                return options.Sloppy == true || value == "false"
                    ? null
                    : Problem.Malformed(name, $"{name} is 'true' or 'false', not '{value}'");
            default:
                // The remaining options are the quorums, W and R.
                var count = CountOf(value);
                if (option == RequestOption.W)
                {
                    options.W = count;
                }
                else
                {
                    options.R = count;
                }

                return count is null
                    ? Problem.Malformed(
                        name,
                        $"{name} is a number of replicas, from 1 on, or 'majority' or 'all', not '{value}'"
                    )
                    : null;
        }
    }

    /// <summary>Reads the row's TTL: 0 for no expiry, and null if not specified.</summary>
    /// <returns>The validation error; null if it is valid.</returns>
    public static Problem? ReadTtl(Call call, out long? milliseconds)
    {
        var ttl = call.Query.Take("ttl");
        milliseconds = ttl is null ? null : RowTtl.Read(ttl);
        return ttl is null || milliseconds is not null
            ? null
            : Problem.Malformed("ttl", $"ttl is {RowTtl.Form}, not '{ttl}'");
    }

    /// <summary>Rejects a put that names a lease; null when it names none.</summary>
    public static Problem? RejectLease(Call call) =>
        call.Query.Take("lease") is null
            ? null
            : Problem.Malformed(
                "lease",
                "lease applies only to tables with a leader; here a row goes by itself after ttl, as in ttl=30m"
            );

    /// <summary>What the client reports about earlier attempts; null if it reports nothing.</summary>
    public static RetryInfo? RetryInfoOf(Call call) =>
        (string?)call.Request.Headers[HeaderNames.IdempotencyRepeat] is { } text ? RetryInfo.Parse(text) : null;

    /// <summary>
    /// Reads the parameter <c>n</c>: the number of replicas that the client expects the table to have. An invalid value
    /// gives 0, which matches no table.
    /// </summary>
    public static int? TakeN(Call call) => call.Query.Take("n") is { } n ? CountOf(n) ?? 0 : null;

    /// <summary>Parses a number of replicas; null if it is invalid. The words map to special values.</summary>
    private static int? CountOf(string value) =>
        value switch
        {
            "all" => RowOptions.All,
            "majority" or "quorum" => RowOptions.Majority,
            _ => (int?)Numbers.Read(value, 1, int.MaxValue),
        };
}
