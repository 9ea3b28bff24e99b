using RaftCluster.Node.Api;
using RaftCluster.Node.Configuration;

namespace RaftCluster.Node.Http.Leases;

/// <summary>What requests about leases have in common.</summary>
internal static class LeasePath
{
    /// <summary>What their paths begin with.</summary>
    public const string Root = "/v1/leases/";
    /// <summary>Reads the lease's id from the path.</summary>
    /// <returns>What is wrong with it; null when nothing is.</returns>
    public static Problem? Read(Call call, out long id)
    {
        var number = Numbers.Read(call.Target.Path[Root.Length..], 1, long.MaxValue);
        id = number ?? 0;
        return number is null ? Problem.Malformed("id", "id is not a lease: an integer from 1 is expected") : null;
    }

    /// <summary>Refuses what makes no sense for a lease or a lock: a condition on a row's tag, an answer before the commit.</summary>
    public static Problem? RefuseOptions(RequestOptions options) =>
        options.Condition is { } header
            ? Problem.Malformed(header, $"{header} is about a row; leases and locks have no entity tag")
            : options.Durability == Consensus.Durability.Leader
                ? Problem.Malformed(HeaderNames.Durability, "a lease or a lock that may be lost again is none: quorum or all")
                : null;

    /// <summary>A time in milliseconds as it was written.</summary>
    public static string Show(long milliseconds) => Duration.Format(TimeSpan.FromMilliseconds(milliseconds));
}
