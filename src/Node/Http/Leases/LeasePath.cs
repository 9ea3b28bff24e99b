using RaftCluster.Node.Api;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Http.Leases;

/// <summary>Parses the path and checks the options of requests about leases.</summary>
internal static class LeasePath
{
    public const string Root = "/v1/leases/";

    /// <summary>Reads the lease's id from the path.</summary>
    /// <returns>The error; null if it is valid.</returns>
    public static Problem? Read(Call call, out long id)
    {
        var number = Numbers.Read(
            PercentEncoding.DecodeName(call.Target.Path.AsSpan(Root.Length)),
            min: 1,
            max: long.MaxValue
        );
        id = number ?? 0;
        return number is null ? Problem.Malformed("id", "id must be a lease id, which is a positive integer") : null;
    }

    /// <summary>Rejects a response before the commit, which makes no sense for a lease or a lock.</summary>
    /// <returns>The error; null if the options are valid.</returns>
    public static Problem? RejectOptions(RequestOptions options)
    {
        if (options.Durability == Consensus.Durability.Leader)
        {
            return Problem.Malformed(
                HeaderNames.Durability,
                "durability 'leader' is not allowed, because a change to a lease "
                    + "or a lock must not be lost: use quorum or all"
            );
        }

        return null;
    }

    /// <summary>Formats milliseconds as a duration, such as <c>10s</c>.</summary>
    public static string FormatTtl(long milliseconds) => Duration.Format(TimeSpan.FromMilliseconds(milliseconds));
}
