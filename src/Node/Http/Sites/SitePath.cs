using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Http.Sites;

/// <summary>What requests about sites have in common.</summary>
internal static class SitePath
{
    /// <summary>What their paths begin with.</summary>
    public const string Root = "/v1/sites/";

    /// <summary>The end of the path at which another site asks for what it does not have.</summary>
    public const string Changes = "/changes";

    /// <summary>The end of the path that begins a comparison.</summary>
    public const string Compare = "/compare";

    /// <summary>Reads a site's name from the path.</summary>
    /// <returns>What is wrong with it; null when nothing is.</returns>
    public static Problem? Read(Call call, out string name)
    {
        var path = call.Target.Path.AsSpan(Root.Length);
        path = path.EndsWith(Changes, StringComparison.Ordinal) ? path[..^Changes.Length] : path;
        path = path.EndsWith(Compare, StringComparison.Ordinal) ? path[..^Compare.Length] : path;
        name = PercentEncoding.Decode(path) is { } bytes ? Encoding.UTF8.GetString(bytes) : "";
        return NodeName.IsValid(name) ? null : Problem.Malformed("name", $"name is not a valid site name: {NodeName.Form}");
    }
}
