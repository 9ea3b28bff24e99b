using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Sites;

/// <summary>The paths of the requests about sites: other clusters that share tables with this one.</summary>
internal static class SitePath
{
    public const string Root = "/v1/sites/";

    public const string Changes = "/changes";

    public const string Compare = "/compare";

    public const string Resume = "/resume";

    public const string Failover = "/failover";
    public const string Failback = "/failback";

    /// <summary>The known suffix that follows the site's name in a path; empty for none.</summary>
    public static string SuffixOf(string path) =>
        path.LastIndexOf('/') is var slash
        && slash >= Root.Length
        && path[slash..] is (Changes or Compare or Resume or Failover or Failback) and var suffix
            ? suffix
            : "";

    /// <summary>Reads a site's name from the path.</summary>
    /// <returns>The validation error; null if it is valid.</returns>
    public static Problem? Read(Call call, out string name)
    {
        var path = call.Target.Path.AsSpan(Root.Length)[..^SuffixOf(call.Target.Path).Length];
        name = PercentEncoding.Decode(path) is { } bytes ? Encoding.UTF8.GetString(bytes) : "";
        return NodeName.IsValid(name)
            ? null
            : Problem.Malformed("name", $"name is not a valid site name: {NodeName.Form}");
    }
}
