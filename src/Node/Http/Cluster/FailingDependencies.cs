using RaftCluster.Shared;

namespace RaftCluster.Node.Http;

/// <summary>Reports what the core uses outside the cluster, and can't use now. Nothing here waits for it.</summary>
internal static class FailingDependencies
{
    /// <summary>A shorter wait is not reported.</summary>
    public static readonly TimeSpan LongWait = TimeSpan.FromSeconds(3);

    public static IEnumerable<DependencyBody> Of(HttpServices api)
    {
        if (api.Audit is { Problem: { } failure } audit)
        {
            yield return new("audit", $"the audit log {audit.Path} can't be written: {failure}");
        }

        (HostResolver, string)[] resolvers =
        [
            (HostResolver.Members, "a member"),
            (HostResolver.Sites, "another site"),
            (HostResolver.Services, "S3 or the collector of traces"),
            (HostResolver.Issuers, "an issuer"),
            (HostResolver.Webhooks, "a webhook's receiver"),
        ];
        foreach (var (resolver, owner) in resolvers)
        {
            if (resolver.LongestWait is var waited && waited >= LongWait)
            {
                yield return new("dns", $"the name server has not resolved the name of {owner} for {Seconds(waited)}");
            }
        }

        if (StandardError.Blocked is var blocked && blocked >= LongWait)
        {
            yield return new("log", $"standard error has been blocked for {Seconds(blocked)}");
        }
        else if (StandardError.Dropped is > 0 and var dropped)
        {
            yield return new("log", $"{dropped} lines could not be written to standard error since the node's start");
        }

        if (api.Diagnosis.TraceProblem() is { } problem)
        {
            yield return new("traces", problem);
        }
    }

    public static string Seconds(TimeSpan time) => $"{(long)time.TotalSeconds}s";
}
