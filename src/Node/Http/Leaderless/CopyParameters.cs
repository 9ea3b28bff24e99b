using RaftCluster.Node.Api;
using RaftCluster.Node.Configuration;
using RaftCluster.Node.Leaderless;

namespace RaftCluster.Node.Http.Leaderless;

/// <summary>Reads the headers and parameters of requests for tables without a leader.</summary>
internal static class CopyParameters
{
    /// <summary>Takes a term.</summary>
    /// <returns>What is wrong with it; null when nothing is.</returns>
    public static Problem? Set(CopyTerms terms, RequestTerm term, string name, string value)
    {
        switch (term)
        {
            case RequestTerm.Resolve:
                terms.Resolve = value;
                return null;
            case RequestTerm.Sloppy:
                terms.Sloppy = value is "true" or "";
                return terms.Sloppy == true || value == "false" ? null : Problem.Malformed(name, $"{name} is 'true' or 'false', not '{value}'");
            default:
                var count = CountOf(value);
                (terms.W, terms.R) = term == RequestTerm.W ? (count, terms.R) : (terms.W, count);
                return count is null ? Problem.Malformed(name, $"{name} is a number of copies, from 1 on, or 'majority' or 'all', not '{value}'") : null;
        }
    }

    /// <summary>Reads how long a row is to be there.</summary>
    /// <returns>What is wrong with it; null when nothing is.</returns>
    public static Problem? ReadTtl(Call call, out long milliseconds)
    {
        var (ttl, time) = (call.Query.Take("ttl"), TimeSpan.Zero);
        var isSound = ttl is null || (Duration.TryParse(ttl, out time) && time >= TimeSpan.FromMilliseconds(100) && time <= TimeSpan.FromDays(365));
        milliseconds = (long)time.TotalMilliseconds;
        return call.Query.Take("lease") is not null ? Problem.Malformed("lease", "lease is of tables with a leader; here a row goes by itself after ttl, as in ttl=30m")
            : isSound ? null
            : Problem.Malformed("ttl", $"ttl is a time from 100ms to 365d, as 30m, not '{ttl}'");
    }

    /// <summary>Takes the number of copies that the client counts on.</summary>
    public static int? TakeN(Call call) => call.Query.Take("n") is { } n ? CountOf(n) ?? 0 : null;

    private static int? CountOf(string value) => value switch
    {
        "all" => RowTerms.All,
        "majority" or "quorum" => RowTerms.Majority,
        _ => (int?)Numbers.Read(value, 1, int.MaxValue),
    };
}
